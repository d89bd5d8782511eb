// The reference of what programs import: TypeDoc's Markdown of the declarations that the build has
// written.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Application, Converter, ReflectionKind } from 'typedoc';
import { root } from './contents.mjs';

/** A table of type parameters, after a signature that already shows their constraints. */
const repeatedTypeParameters =
  /(^```ts\n.*<\w+ extends .*\n(?:(?!#).*\n)*)#+ Type Parameters\n\n(?:\|.*\n)+\n/gm;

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
      removeRepeatedExamples(project);
    });
    await typedoc.generateOutputs(await typedoc.convert());
    const text = readFileSync(join(folder, 'out/README.md'), 'utf8');
    const unnamed = text.split(/^### /m).filter((part) => part.includes('__namedParameters'));
    if (unnamed.length > 0)
      throw new Error(
        `${unnamed.map((part) => part.split('\n')[0]).join(', ')}: a destructured parameter has no name in the reference. Name the parameter, and destructure it in the body.`,
      );
    // TypeDoc has no name for TensorFlow.js's module.
    return linkToHeadings(text.replaceAll('__module', 'Tf'))
      .replace(repeatedTypeParameters, '$1')
      .split(/^(?=##+ )/m)
      .map(removeBoilerplate)
      .join('')
      .replace(/^### (?:Fit|Train)Options\n[^]*?(?=^###? )/gm, linkToOptions)
      .replace(/\\\| `"usage"`.*`/g, '[`ErrorCode`](exit-codes.md)')
      .replace(/\s*\| "usage"(\s*\| "[\w-]+")+/g, ' ErrorCode')
      .replace(/^```ts\nfunction [^`]*/gm, joinUnions);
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
        parent.extendedTypes?.some(({ reflection }) => reflection?.getChildByName([name])),
    );
  for (const property of repeated) project.removeReflection(property);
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
  // A signature shows an object's fields only as `object`.
  if (title === undefined || /^\| `\w+\./m.test(text)) return text;
  const links = new Set(text.match(/\[`(?!Tensor`)\w+`\]\(#\w+\)/g));
  if (links.size === 0) return '';
  return `${title === 'Returns' ? 'Returns' : 'Takes'} ${[...links].join(', ')}.\n\n`;
}

/** TypeDoc breaks a parameter's union over several lines, without indenting them. */
function joinUnions(signature) {
  return signature.replace(/: \n *\| /g, ': ').replace(/\n *(?=[|[}])/g, ' ');
}

/** Only names the options of `train` and `fit` that are flags, since options.md describes them. */
function linkToOptions(section) {
  const undescribed = /^\| `(\w+)\?` \|.*\| - \|\n/gm;
  const names = [...section.matchAll(undescribed)].map(([, name]) => `\`${name}\``);
  return `${section.replace(undescribed, '')}As [the flags](options.md#coordinator): ${names.join(', ')}.\n\n`;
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
