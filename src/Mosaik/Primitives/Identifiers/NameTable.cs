using System.Collections.Concurrent;

namespace Mosaik.Primitives;

/// <summary>A bounded table of the names of ids. Thread-safe.</summary>
/// <remarks>
/// The table has two generations, and drops the older one when the newer one is full. A name therefore survives until at least
/// <paramref name="generationSize"/> other ids have been added after it, and the table holds at most twice that many names.
/// </remarks>
internal sealed class NameTable(int generationSize)
{
    private readonly Lock _lock = new();
    private volatile ConcurrentDictionary<UniqueId, string> _current = new(), _previous = new();
    private int _count;

    public void Add(UniqueId id, string text)
    {
        if (_current.TryGetValue(id, out var known) && known == text)
            return;
        var name = text.Length == 0 ? "\"\"" : SettingText.Visible(text);
        lock (_lock)
        {
            if (!_current.ContainsKey(id) && _count++ == generationSize)
            {
                _previous = _current; // first, because Find reads the fields in the opposite order
                _current = new();
                _count = 1;
            }

            _current[id] = name;
        }
    }

    public string? Find(UniqueId id) => _current.TryGetValue(id, out var name) || _previous.TryGetValue(id, out name) ? name : null;
}
