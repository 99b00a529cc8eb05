// Finds the mechanical mutants of source files, and draws a sample of them.

import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { parseAst } from 'rolldown/parseAst';

const OTHER_OPERATOR = {
  '&&': '||',
  '||': '&&',
  '===': '!==',
  '!==': '===',
  '<': '<=',
  '<=': '<',
  '>': '>=',
  '>=': '>',
  '+': '-',
  '-': '+',
};
/** Assertions and log lines change no result. A constructor cannot leave out `super`. */
const UNMUTATED_CALL = /^(?:assert\w*\(|super\(|[\w.#]*\blog(?:ger)?\.(?:debug|info|warn|error)\()/;

/** Null if the node has no mutant. An empty text deletes a statement. */
function replacementOf(node, parent, textOf) {
  if (node.type === 'ExpressionStatement') return '';
  if (node.left !== undefined && node.operator in OTHER_OPERATOR) {
    const joinsText = node.operator === '+' && /['`]/.test(textOf(node));
    if (joinsText) return null;
    return `(${textOf(node.left)}) ${OTHER_OPERATOR[node.operator]} (${textOf(node.right)})`;
  }
  const isCondition = parent.test === node && parent.type !== 'SwitchCase';
  const isBoolean = node.type === 'Literal' && typeof node.value === 'boolean';
  return isCondition || isBoolean ? `!(${textOf(node)})` : null;
}

function mutantsOf(file) {
  const source = readFileSync(file, 'utf8');
  const textOf = ({ start, end }) => source.slice(start, end);
  const mutants = [];
  const visit = (node, parent) => {
    if (node.type === 'TSLiteralType' || UNMUTATED_CALL.test(textOf(node))) return;
    const to = replacementOf(node, parent, textOf);
    if (to !== null) {
      const line = source.slice(0, node.start).split('\n').length;
      mutants.push({ file, line, start: node.start, end: node.end, from: textOf(node), to });
    }
    for (const child of Object.values(node).flat()) if (child?.type) visit(child, node);
  };
  visit(parseAst(source, { lang: 'ts' }), {});
  return mutants;
}

/** Takes a mutant of each folder in turn. One build holds them all, so they must not overlap. */
export function draw(folders, count, seed, canPlant) {
  const shuffled = folders.map((folder) =>
    readdirSync(folder, { recursive: true })
      .filter((name) => name.endsWith('.ts'))
      .flatMap((name) => mutantsOf(`${folder}/${name}`))
      .map((mutant) => ({ mutant, rank: rankOf(mutant, seed) }))
      .sort((a, b) => a.rank - b.rank),
  );
  const drawn = [];
  while (drawn.length < count) {
    const { mutant } = shuffled[drawn.length % folders.length].pop() ?? {};
    if (mutant === undefined) throw new Error(`the folders have fewer than ${count} mutants`);
    if (canPlant(mutant) && !drawn.some((other) => overlap(mutant, other))) drawn.push(mutant);
  }
  return drawn;
}

/** The same mutant in today's source, in which lines may have moved. Undefined if it is gone. */
export function relocate({ file, line, from, to }) {
  return (existsSync(file) ? mutantsOf(file) : [])
    .filter((mutant) => mutant.from === from && mutant.to === to)
    .sort((a, b) => Math.abs(a.line - line) - Math.abs(b.line - line))[0];
}

function rankOf({ file, start, end }, seed) {
  return createHash('sha256').update(`${seed} ${file} ${start} ${end}`).digest().readUIntBE(0, 6);
}

function overlap(a, b) {
  return a.file === b.file && a.start < b.end && b.start < a.end;
}
