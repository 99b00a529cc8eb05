// Upgrades of hosts that are below the floor of a rolling upgrade. Each test follows the advice.

import { expect, it, vi } from 'vitest';
import * as floor from '../../../../src/deploy/release/upgrade-floor.js';
import { NEW, OLD, Operator, RESTORED, WITH_MAIL } from '../operator.js';

const OLDER = '0.12.0';
const STOP_STORES = 'on a.invalid, b.invalid, c.invalid: systemctl stop helios-atlasd';
const STOP_MAIL = 'on m.invalid: systemctl stop helios-smtp';

const levelOf = (op: Operator) => op.site.clusterOf(op.site.leaders[0]!)!.level;

/** Deploys each version in turn, as its own helios-cli did. Afterwards the workstation is current. */
async function deployedWith(...versions: string[]): Promise<Operator> {
  const op = await Operator.create(WITH_MAIL);
  const check = vi.spyOn(floor, 'checkUpgradeFloor').mockReturnValue();
  for (const version of versions) {
    op.version = version;
    await op.deploy('', 0);
  }
  check.mockRestore();
  op.site.write();
  op.version = NEW;
  return op;
}

/** The previous release, with the level cap and the fallback that its own upgrade has left. */
async function unfinalized(): Promise<Operator> {
  const op = await deployedWith(OLDER);
  op.version = OLD;
  await op.deploy('', 0, 'The upgrade is not final');
  expect(levelOf(op)).toBe(11);
  op.version = NEW;
  return op;
}

export function testOldReleases(): void {
  it('refuses running hosts of an older release, and upgrades them once all are stopped', async () => {
    const op = await deployedWith(OLDER);
    const data = op.site.served;
    for (const flags of ['', '--force', '--dry-run', 'mail-1'])
      await op.deploy(flags, 1, `node-1: it runs Helios ${OLDER}`, STOP_MAIL, STOP_STORES);
    await op.deploy('--keep-release', 1, `deploys nothing older than ${OLD}`);
    op.stop('A', 'B', 'M');
    await op.deploy('', 1, 'on c.invalid: systemctl stop helios-atlasd');
    op.stop('C');
    await op.deploy('', 0, 'node-3: backing up', `verified Helios ${NEW} on 4 nodes`);
    expect([op.site.served, levelOf(op)]).toEqual([data, 13]);
    await op.deploy('--rollback', 1, 'no previous release');
  });

  it('upgrades the previous release once it is final, and can roll back to it', async () => {
    const op = await unfinalized();
    await op.deploy('', 1, '"helios-cli deploy --finalize --keep-release"', STOP_STORES);
    await op.deploy('--rollback', 1, `would deploy Helios ${OLDER}`);
    await op.deploy('--finalize --keep-release', 0, 'The upgrade is final');
    await op.deploy('', 0, `with --rollback to return to ${OLD}`);
    await op.deploy('--rollback', 0, `verified Helios ${OLD}`);
  });

  it('upgrades a previous release that is not final once its members are stopped', async () => {
    const op = await unfinalized();
    op.stop('A', 'B', 'C');
    await op.deploy('', 0, `with --rollback to return to ${OLD}`);
    expect(levelOf(op)).toBe(12);
  });

  it('installs this version when it restores stopped hosts of an older release', async () => {
    const op = await deployedWith(OLDER);
    op.stop('A', 'B', 'C', 'M');
    await op.deploy('--restore --force', 0, ...RESTORED, 'forced', 'so the restore installs');
    expect(op.host('A').store!.version).toBe(NEW);
  });
}
