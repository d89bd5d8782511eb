/** The files of a recipe as ES modules for an exported page. */
import { isBuiltin } from 'node:module';
import { providedTensorFlow } from '../inference/imported-tensorflow.ts';
import { evaluateModules } from './evaluate-modules.ts';
import { withFixedRandomInPage } from './fixed-random.ts';
import { linkedText, readRecipeModules, type RecipeModule } from './recipe-modules.ts';
import { importable, isTensorFlow } from './recipe-source.ts';
import { exporting, importedTensorFlow, unusableModule } from './stand-ins.ts';

/** Returns the modules by file name. The recipe is called `name`, and imports Lockstep from `lockstepUrl`. */
export async function recipeModules(
  file: string,
  name: string,
  lockstepUrl: string,
): Promise<{ readonly texts: ReadonlyMap<string, string>; readonly hash: string }> {
  const { modules, hash } = await readRecipeModules(file);
  const last = modules.at(-1)!;
  const names = new Map(
    modules.map((module, index) => [module.file, module === last ? name : `${index + 1}-${name}`]),
  );
  const texts = new Map<string, string>();
  // Only running a CommonJS file tells the names of its exports.
  const hasCommonJs = modules.some((module) => module !== last && !module.code.isModule);
  const values = hasCommonJs ? (await evaluateModules(modules)).values : undefined;

  function urlOf({ imports }: RecipeModule, specifier: string): string | undefined {
    if (importable.includes(specifier)) return lockstepUrl;
    if (imports.has(specifier)) return `./${names.get(imports.get(specifier)!)}`;
    if (!isTensorFlow(specifier) && !isBuiltin(specifier)) return undefined;
    // Training has shown that the recipe uses no member of Node's modules.
    const [stem, text] = isTensorFlow(specifier)
      ? ['tfjs', exporting(providedTensorFlow, Object.keys(importedTensorFlow()))]
      : [specifier, exporting('{}', Object.keys(unusableModule(specifier, name)))];
    const standIn = `${stem.replaceAll(/\W/g, '-')}-${name}`;
    texts.set(standIn, text);
    return `./${standIn}`;
  }

  function wrapCommonJs(module: RecipeModule): string {
    const required = [...new Set(module.code.required)].filter((each) => urlOf(module, each));
    const isNamespace = (specifier: string): boolean =>
      importable.includes(specifier) ||
      modules.some(({ file, code }) => file === module.imports.get(specifier) && code.isModule);
    const imports = required.map(
      (each, index) =>
        `import ${isNamespace(each) ? '* as ' : ''}$${index} from '${urlOf(module, each)}';`,
    );
    const table = required.map((each, index) => `${JSON.stringify(each)}: $${index}`);
    const exported = module === last ? [] : Object.keys(values!.get(module.file) ?? {});
    return `${imports.join('')}\nconst module = { exports: {} };\n(function (module, exports, require) {${module.code.pieces.join('')}\n}).call(module.exports, module, module.exports, (name) => ({ ${table.join()} })[name] ?? {});\n${exporting('module.exports', exported)}\n`;
  }

  for (const [index, module] of modules.entries()) {
    const text = module.code.isModule
      ? linkedText(module, (specifier) => urlOf(module, specifier)!)
      : wrapCommonJs(module);
    texts.set(names.get(module.file)!, withFixedRandomInPage(index, text));
  }
  return { texts, hash };
}
