// Explains how to change a setting that the mail nodes can share.

import { Command } from '../../dashboard/components/advice.js';

export function SettingAdvice({ yaml }: { yaml: string }) {
  return (
    <>
      Run <Command text="helios-cli smtp settings show > shared.yaml" />, add <code>{yaml}</code> to
      that file, and run <Command text="helios-cli smtp settings apply shared.yaml" />. If the nodes
      have a configuration file, you can add it there instead, and send SIGHUP.
    </>
  );
}
