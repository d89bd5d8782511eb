/** Finds the files of a ResNet, which must not be one whose weights hide that it has other layers. */
import { type BaseSpec, LockstepError, type Logger, type RunBase } from '@lockstep/shared';
import { describeBase, readBaseConfig } from './base-files.ts';
import { foldResNet, supportedResNets } from '../families/resnet/fold.ts';

/** timm's names of those that blur or average before each stride, such as `resnetblur50` and `resnetaa50`. */
const antiAliased = /resnex?t(aa|blur)/;

/** Whether a recipe has declared a base with `resnetBase`. */
export const isResNet = ({ convert }: BaseSpec): boolean => convert === foldResNet;

/** As `describeBase`. Throws `init-invalid` also if its config.json names an anti-aliased ResNet. */
export async function describeResNet(nameOrPath: string, log: Logger): Promise<RunBase> {
  const base = await describeBase(nameOrPath, log);
  const architecture = (await readBaseConfig(base.files[0]!.path, log))?.config['architecture'];
  if (typeof architecture !== 'string' || !antiAliased.test(architecture)) return base;
  throw new LockstepError(
    'init-invalid',
    `${nameOrPath} is an anti-aliased ResNet by its config.json, and would be computed without its blur. Use a plain one, ${supportedResNets}.`,
  );
}
