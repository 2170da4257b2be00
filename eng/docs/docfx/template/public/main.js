// DocFX sends the search box to its worker as a lunr query that requires every word. A question with "how" or "the" then finds nothing,
// and a setting such as Mosaik:Replicas is a syntax error. This sends the plain words instead, so that the best matches come first.
const post = Worker.prototype.postMessage;
Worker.prototype.postMessage = function (message, ...rest) {
  const words = message?.q?.match(/[\p{L}\p{N}_/]+/gu) ?? [];
  return post.call(this, message?.q ? { q: words.join(' ') || '_' } : message, ...rest);
};

export default {};
