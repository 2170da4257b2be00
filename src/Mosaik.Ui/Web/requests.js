// Loads the data that is not part of the status feed, and sends the operator's actions.

const POLL_INTERVAL_MS = 2000, REQUEST_TIMEOUT_MS = 60_000;

/** The current view's last response, and the error of the last request if that request failed. An outdated response is for another address. */
const loaded = { value: null, error: null, isBusy: false, isOutdated: false, timer: 0, generation: 0 };

/** The outcome of the operator's last action, as { text, isError }. */
let outcome = null;

const toQuery = parameters => String(new URLSearchParams(Object.entries(parameters).filter(([, value]) => isKnown(value))));

async function request(url, parameters, method = 'GET') {
  const options = { method, redirect: 'manual', referrerPolicy: 'same-origin', signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) };
  const response = await fetch(`${url}?${toQuery(parameters)}`, options).catch(() => {
    throw new Error(method === 'GET' ? 'The server does not respond.' : 'The server did not respond, so the action may or may not have taken effect.');
  });
  const contentType = response.headers.get('Content-Type') ?? '';
  if (response.ok && contentType.startsWith('application/json')) return response.json();
  if (contentType.startsWith('text/plain')) throw new Error(await response.text());
  if (response.ok || response.type === 'opaqueredirect')
    throw new Error('The server sent a page instead of a result. You may have been signed out. Reload the page.');
  const isDenied = response.status === 401 || response.status === 403;
  throw new Error(isDenied ? 'You are not authorized for this part of the dashboard. Sign in again, or ask for access.' : `The server responded with status ${response.status}.`);
}

/** Loads the current view's data. A response is discarded if a newer request has started in the meantime. */
async function loadView() {
  const view = getView(), generation = ++loaded.generation;
  clearTimeout(loaded.timer);
  const result = await Promise.resolve(view.load?.()).then(value => ({ value, error: null }), error => ({ error: error.message }));
  if (generation !== loaded.generation) return;

  // After a failed navigation, the previous response belongs to another address. It keeps the search form visible, but not its rows.
  loaded.isOutdated &&= Boolean(result.error);
  Object.assign(loaded, result, { isBusy: false });
  const poll = () => { loaded.timer = setTimeout(() => document.hidden ? poll() : loadView(), view.pollMs); };
  if (view.pollMs) poll();
  render();
}

/** Opens a modal dialog, in which the harmless button has the focus. Resolves to whether the operator confirmed. */
function confirmAction(label, question, consequence) {
  const dialog = document.getElementById('confirmation');
  patchChildren(dialog, [
    h('h2', { id: 'question' }, question),
    h('p', { id: 'consequence' }, consequence),
    h('div.buttons', h('button.button', { autofocus: '', onclick: () => dialog.close() }, 'Go back'), h('button.button.danger', { onclick: () => dialog.close('confirmed') }, label)),
  ]);
  dialog.returnValue = '';
  dialog.showModal();

  // The close event of the previous confirmation can arrive after the dialog has opened again.
  return new Promise(resolve => { dialog.onclose = () => dialog.open || resolve(dialog.returnValue === 'confirmed'); });
}

const post = parameters => request(sources.jobs[0], { view: 'outcome', ...parameters }, 'POST').catch(error => ({ text: error.message, isError: true }));

/** Sends one request for each selected job, which replicas of every release understand, and summarizes the outcomes. */
async function postEach(requests) {
  const results = await Promise.all(requests.map(post)), errors = results.filter(result => result.isError);
  const changes = results.filter(result => !result.isError && result.text.endsWith(' 1 job.')), missing = results.length - errors.length - changes.length;
  const sentences = [
    changes[0]?.text.replace('1 job', formatPlural(changes.length, 'job')),
    missing && `${formatPlural(missing, 'job')} had already left this state.`,
    errors.length && `${formatPlural(errors.length, 'request')} failed: ${errors[0].text}`,
  ];
  return { text: sentences.filter(Boolean).join(' '), isError: errors.length > 0 };
}

/** Renders a button that changes a work queue with one request or an array of requests. If a question is given, the operator must confirm the action first. */
function renderAction(label, parameters, question, consequence) {
  const perform = async () => {
    if (question && !await confirmAction(label, question, consequence)) return;
    outcome = { text: 'Waiting for the cluster…' };
    render();
    outcome = await (Array.isArray(parameters) ? postEach(parameters) : post(parameters));
    await loadView();
  };
  return h('button.button', { onclick: perform }, label);
}
