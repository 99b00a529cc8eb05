// All access to the operating system. The simulator gives each node its own implementation.

import { type Entropy, systemEntropy } from '../../platform/crypto/entropy.js';
import { type Disk, systemDisk } from '../../platform/files/disk.js';
import { readLuaBinary } from '../../platform/lua-binary.js';
import { type Net, tcp } from '../../platform/network/net.js';
import { type ProcessInfo, systemProcess } from '../../platform/process.js';
import { type Clock, systemClock } from '../../platform/time/clock.js';
import { type PskTls, systemPskTls } from './connections/psk-tls.js';
import { type OpenKeyValue, openLevel } from './key-value.js';
import { type LinkIdentity, type MemberKeys, systemKeys } from './members/member-keys.js';
import { type MemberNet, TlsMemberNet } from './members/member-net.js';
import { CrashNote } from './watchdog/crash-note.js';
import { EntryWatchdog } from './watchdog/entry-watchdog.js';

export interface Platform {
  readonly clock: Clock;
  /** The source of cluster time, which a test cluster steps. Default: `clock` */
  readonly clusterClock?: Pick<Clock, 'now' | 'monotonic'>;
  readonly disk: Disk;
  readonly net: Net;
  readonly pskTls: PskTls;
  readonly memberKeys: MemberKeys;
  /** Creates the peer transport with this member's TLS identity. */
  readonly memberNet: (identity: LinkIdentity) => MemberNet;
  readonly entropy: Entropy;
  readonly process: ProcessInfo;
  readonly openKeyValue: OpenKeyValue;
  /** The WebAssembly binary of the Lua interpreter; null if there is none. */
  readonly luaBinary: () => Uint8Array | null;
  /** The simulator has neither of these. */
  readonly crashNote?: (path: string) => CrashNote;
  readonly watchdog?: EntryWatchdog;
}

export const systemPlatform: Platform = {
  clock: systemClock,
  disk: systemDisk,
  net: tcp,
  pskTls: systemPskTls,
  memberKeys: systemKeys,
  memberNet: (identity) => new TlsMemberNet(identity),
  entropy: systemEntropy,
  process: systemProcess,
  openKeyValue: openLevel,
  luaBinary: readLuaBinary,
  crashNote: (path) => new CrashNote(path),
  watchdog: new EntryWatchdog(),
};
