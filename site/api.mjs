// The reference of what programs import: TypeDoc's Markdown of the declarations that the build has
// written.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Application, Converter, ReflectionKind } from 'typedoc';
import { root } from './contents.mjs';

/** Says once what TypeDoc would leave to a table of type parameters in each generic type. */
const introduction =
  'The type parameters of a recipe stand for the names of its networks (`N`), random inputs (`I`), fields of data (`D`), `conditionedOn` field (`C`) and bases (`B`), and for its settings (`S`). Examples leave out their imports.';

/** The pages that show these functions at work, and so stand in for their examples. */
const guides = {
  '../guides/fit.md': ['fit', 'fitDataset', 'trainOnBatch', 'predict', 'evaluate'],
  '../guides/own-model.md': ['defineRecipe', 'loadModel', 'readPicture'],
  'api.md': ['train', 'loadTensorFlow'],
};

/** The declarations spell the type `Settings` out, in code and in text. */
const settingsInFull =
  /`?Readonly`?\\?<`?Record`?\\?<`?string`?, `?string`? \\?\| `?number`? \\?\| `?boolean`?\\?>\\?>/g;

export async function apiReference() {
  const folder = mkdtempSync(join(tmpdir(), 'lockstep-api-'));
  try {
    const entry = join(root, 'packages/coordinator/dist/index.d.ts');
    const compilerOptions = {
      module: 'nodenext',
      target: 'es2024',
      strict: true,
      skipLibCheck: true,
    };
    writeFileSync(
      join(folder, 'tsconfig.json'),
      JSON.stringify({ compilerOptions, files: [entry] }),
    );
    const typedoc = await Application.bootstrapWithPlugins({
      plugin: ['typedoc-plugin-markdown'],
      entryPoints: [entry.replaceAll('\\', '/')],
      tsconfig: join(folder, 'tsconfig.json'),
      out: join(folder, 'out'),
      router: 'module',
      readme: 'none',
      logLevel: 'Error',
      skipErrorChecking: true,
      disableSources: true,
      excludeExternals: true,
      groupOrder: ['Functions', 'Variables', 'Classes', '*'],
      hidePageHeader: true,
      hidePageTitle: true,
      useCodeBlocks: true,
      expandParameters: true,
      parametersFormat: 'table',
      propertiesFormat: 'table',
      typeDeclarationFormat: 'table',
      tableColumnSettings: { hideModifiers: true, hideOverrides: true, hideInherited: true },
    });
    typedoc.converter.on(Converter.EVENT_RESOLVE_BEGIN, ({ project }) => {
      removeRepeatedProperties(project);
      removeInternalMembers(project);
      removeOverloadsForOtherCopies(project);
      removeRepeatedExamples(project);
    });
    const converted = await typedoc.convert();
    // Only now have properties inherited their descriptions.
    removeRepeatedDescriptions(converted);
    await typedoc.generateOutputs(converted);
    const text = readFileSync(join(folder, 'out/README.md'), 'utf8');
    const unnamed = text.split(/^### /m).filter((part) => part.includes('__namedParameters'));
    if (unnamed.length > 0)
      throw new Error(
        `${unnamed.map((part) => part.split('\n')[0]).join(', ')}: a destructured parameter has no name in the reference. Name the parameter, and destructure it in the body.`,
      );
    // TypeDoc has no name for TensorFlow.js's module.
    return (
      linkToHeadings(`${introduction}\n\n${text.replaceAll('__module', 'Tf')}`)
        .replace(/^#+ Type Parameters\n\n(?:\|.*\n)+\n/gm, '')
        .replace(/\\<(?:`NoInfer`\\<`[NIDCB]`\\>|`[NIDCB]`|, )+\\>/g, keepSoleParameter)
        .split(/^(?=##+ )/m)
        .map(removeBoilerplate)
        .join('')
        .replace(/^### (\w+)\(\)\n[^]*?(?=^###? )/gm, linkToGuide)
        .replace(/^#+ (?:Call Signature|Get Signature|Example)\n\n/gm, '')
        // A member's signature shows its name and its kind.
        .replace(
          /^(?:#### (?:Methods|Accessors|Properties|Type Declaration)|##### \w+(?:\(\))?)\n\n/gm,
          '',
        )
        .replace(/\b([NIDCB]) extends string(?: = never)?/g, '$1')
        .replace(settingsInFull, (type) =>
          type.includes('`') ? '[`Settings`](#settings)' : 'Settings',
        )
        .replace(/^#+ Extended by\n\n(?:- .*\n)+\n/gm, '')
        .replace(/^#+ Extends\n\n((?:- .*\n)+)/gm, sayExtends)
        .replace(/^### (?:Fit|Train)Options\n[^]*?(?=^###? )/gm, linkToOptions)
        .replace(/\\\| `"usage"`.*`/g, '[`ErrorCode`](exit-codes.md)')
        .replace(/\s*\| "usage"(\s*\| "[\w-]+")+/g, ' ErrorCode')
        .replace(/^```ts\nfunction [^`]*/gm, joinUnions)
        .replace(/^(?:import .*\n)+\n/gm, '')
        .replace(/^\| (?:Property|Name) \| Type \|.*\n.*\n((?:\|.*\n)+)/gm, listProperties)
    );
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Leaves out a property that a type inherits from another on the page, which "Extends" links to. */
function removeRepeatedProperties(project) {
  const repeated = project
    .getReflectionsByKind(ReflectionKind.Property)
    .filter(
      ({ name, inheritedFrom, parent }) =>
        inheritedFrom &&
        parent.extendedTypes?.some((type) => extendedBy(type)?.getChildByName([name])),
    );
  for (const property of repeated) project.removeReflection(property);
}

/** Leaves out the description of a property that only narrows the type of an inherited one. */
function removeRepeatedDescriptions(project) {
  const textOf = (property) => property?.comment?.summary.map(({ text }) => text).join('');
  for (const property of project.getReflectionsByKind(ReflectionKind.Property))
    if (
      property.parent.extendedTypes?.some(
        (type) => textOf(extendedBy(type)?.getChildByName([property.name])) === textOf(property),
      )
    )
      property.comment = undefined;
}

function linkToGuide(section, name) {
  const page = Object.keys(guides).find((path) => guides[path].includes(name));
  if (page === undefined) return section;
  return section.replace(/^#+ Example\n\n```[^]*?^```/m, `See [the guide](${page}).`);
}

/** The declaration that a type extends, also through `Omit`. */
function extendedBy(type) {
  return (type.name === 'Omit' ? type.typeArguments[0] : type).reflection;
}

/** Leaves out what only Lockstep itself uses: constructors, and the fields that `fit` sets in a recipe. */
function removeInternalMembers(project) {
  const setByScripts = project
    .getReflectionsByKind(ReflectionKind.Property)
    .filter(({ comment }) => comment?.summary[0]?.text === 'Set by ');
  for (const member of [
    ...setByScripts,
    ...project.getReflectionsByKind(ReflectionKind.Constructor),
  ])
    project.removeReflection(member);
}

/** Leaves out a list of type arguments that only passes a recipe's type parameters on. */
function keepSoleParameter(list) {
  return list.includes(',') ? '' : list;
}

function sayExtends(_, list) {
  return `Extends ${list.match(/(?<=^- ).*/gm).join(' and ')}.\n`;
}

/** `fit` and its like have an overload that only repeats them for a script's own copy of TF.js. */
function removeOverloadsForOtherCopies(project) {
  for (const { signatures } of project.getReflectionsByKind(ReflectionKind.Function))
    if (signatures.length > 1 && signatures[0].typeParameters?.[0].name === 'Model')
      project.removeReflection(signatures[0]);
}

/** Of a function's overloads, only the last keeps its example. */
function removeRepeatedExamples(project) {
  for (const { signatures } of project.getReflectionsByKind(ReflectionKind.Function))
    for (const { comment } of signatures.slice(0, -1)) comment?.removeTags('@example');
}

/**
 * Leaves out rules, and parameters and results without a description, whose types the signature
 * shows. Their links to other types stay.
 */
function removeBoilerplate(section) {
  const text = section.replace(/^\*\*\*\n\n/m, '');
  const [, title] =
    /^#+ (Parameters)\n\n\| Parameter \| Type \|\n/.exec(text) ??
    /^#+ (Returns)\n\n.*\n*$/.exec(text) ??
    [];
  if (title === undefined) return text;
  // A signature shows an object's fields only as `object`.
  const [, name, fields] = /^\| `(\w+)\??` \| (\\\{.*) \|$/m.exec(text) ?? [];
  if (name !== undefined) return `\`${name}\` is ${fields}.\n\n`;
  const links = new Set(text.match(/\[`(?!Tensor`)\w+`\]\(#\w+\)/g));
  if (links.size === 0) return '';
  return `${title === 'Returns' ? 'Returns' : 'Takes'} ${[...links].join(', ')}.\n\n`;
}

/** Makes a list of a table of properties, whose long types would squeeze the descriptions. */
function listProperties(_, rows) {
  return rows
    .replace(/^\| (`\S+`) \| (?:\\\| )?(.*?) \|(?: (.*) \|)?$/gm, (_row, name, type, text = '-') =>
      text === '-' ? `- ${name}: ${type}` : `- ${name}: ${type}. ${text}`,
    )
    .replaceAll('\\|', '|')
    .replaceAll('=> | ', '=> ');
}

/** TypeDoc breaks a parameter's union over several lines, without indenting them. */
function joinUnions(signature) {
  return signature.replace(/: \n *\| /g, ': ').replace(/\n *(?=[|[}])/g, ' ');
}

/** options.md describes the flags. `train` takes all of them, so only those of `fit` are named. */
function linkToOptions(section) {
  const undescribed = /^\| `(\w+)\?` \|.*\| - \|\n/gm;
  const names = [...section.matchAll(undescribed)].map(([, name]) => `\`${name}\``);
  const sentence = section.startsWith('### TrainOptions')
    ? 'All others are [the flags](options.md#coordinator), such as `batchSize` for `--batch-size`.'
    : `As [the flags](options.md#coordinator): ${names.join(', ')}.`;
  return `${section.replace(undescribed, '')}${sentence}\n\n`;
}

/**
 * Points links at the headings of exports, and unlinks properties. TypeDoc numbers its anchors with
 * those of properties among them, which neither GitHub nor the site does.
 */
function linkToHeadings(text) {
  const exported = new Set(text.match(/(?<=^### )\w+/gm));
  return text
    .replace(/<a id="[^"]*"><\/a> ?/g, '')
    .replace(/\[(`?(\w+)`?)\]\(#[^)]*\)/g, (_, label, name) =>
      exported.has(name) ? `[${label}](#${name.toLowerCase()})` : label,
    );
}
