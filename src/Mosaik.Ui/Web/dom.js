// Views describe the page with h(), and patchChildren() applies the differences. Focus, selection and scroll positions therefore survive
// live updates. Strings reach the page only through this file, and only as text or attribute values, so data can never become markup.

const SVG_NAMESPACE = 'http://www.w3.org/2000/svg';
const SVG_TAGS = new Set(['svg', 'path', 'rect']);
const HIDDEN_CHARACTERS = /(?![\n\t])[\p{Cc}\p{Bidi_Control}\u200b\u2028\u2029\ufeff]/gu;

/** Replaces control characters with visible escapes. A bidirectional override could otherwise make 2.5 read as 5.2. */
function escapeControls(text) {
  return text.replaceAll('\r\n', '\n').replace(HIDDEN_CHARACTERS, character => '\\u' + character.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0'));
}

/** Describes an element: h('a.button', { href }, 'Next'). Attributes are optional, and the attribute "key" identifies an item of a list. */
function h(selector, ...content) {
  const [tag, ...classes] = selector.split('.');
  const { key, ...attributes } = content[0]?.constructor === Object && !content[0].tag ? content.shift() : {};
  attributes.class = [...classes, attributes.class].filter(Boolean).join(' ') || null;
  const children = content.flat(Infinity).filter(child => child || child === 0).map(child => child.tag ? child : { tag: '#text', text: String(child) });
  return { tag, identity: `${selector} ${key ?? attributes.id ?? ''}`, attributes, children };
}

function patchChildren(parent, children) {
  const unused = new Map();
  for (const node of parent.childNodes) {
    const { identity } = node.description;
    unused.has(identity) ? unused.get(identity).push(node) : unused.set(identity, [node]);
  }
  const nodes = children.map(child => patchNode(unused.get(child.identity)?.shift() ?? createNode(child.tag), child));
  for (const node of [...unused.values()].flat()) node.remove();
  nodes.forEach((node, index) => parent.childNodes[index] === node || parent.insertBefore(node, parent.childNodes[index] ?? null));
}

function createNode(tag) {
  if (tag === '#text') return document.createTextNode('');
  return SVG_TAGS.has(tag) ? document.createElementNS(SVG_NAMESPACE, tag) : document.createElement(tag);
}

function patchNode(node, description) {
  const previous = node.description ?? { attributes: {} };
  node.description = description;
  if (description.tag === '#text') {
    if (description.text !== previous.text) node.data = escapeControls(description.text);
    return node;
  }
  for (const name in { ...previous.attributes, ...description.attributes }) {
    const value = description.attributes[name];
    if (value === previous.attributes[name]) continue;
    if (name.startsWith('on') || name === 'value' || name === 'checked') node[name] = value;
    else if (isKnown(value)) node.setAttribute(name, escapeControls(String(value)));
    else node.removeAttribute(name);
  }
  patchChildren(node, description.children);
  return node;
}
