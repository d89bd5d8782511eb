// The reference of what programs import: TypeDoc's Markdown of the declarations that the build has
// written.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Application, Converter, ReflectionKind } from 'typedoc';
import { root } from './contents.mjs';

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
      parametersFormat: 'table',
      propertiesFormat: 'table',
      typeDeclarationFormat: 'table',
      tableColumnSettings: { hideModifiers: true, hideOverrides: true, hideInherited: true },
    });
    typedoc.converter.on(Converter.EVENT_RESOLVE_BEGIN, ({ project }) =>
      removeRepeatedProperties(project),
    );
    await typedoc.generateOutputs(await typedoc.convert());
    const text = readFileSync(join(folder, 'out/README.md'), 'utf8');
    const unnamed = text.split(/^### /m).filter((part) => part.includes('__namedParameters'));
    if (unnamed.length > 0)
      throw new Error(
        `${unnamed.map((part) => part.split('\n')[0]).join(', ')}: a destructured parameter has no name in the reference. Name the parameter, and destructure it in the body.`,
      );
    // TypeDoc has no name for TensorFlow.js's module.
    return linkToHeadings(text.replaceAll('__module', 'Tf'));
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
