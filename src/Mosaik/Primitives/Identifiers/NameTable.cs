using System.Collections.Concurrent;

namespace Mosaik.Primitives;

/// <summary>A size-limited map from ids to their display names. Thread-safe.</summary>
/// <remarks>
/// The table has two generations. When the current generation is full, it replaces the previous generation. A name is therefore kept until
/// at least <paramref name="generationSize"/> other ids have been added, and the table holds at most twice that many names.
/// </remarks>
internal sealed class NameTable(int generationSize)
{
    private readonly Lock _lock = new();
    private volatile ConcurrentDictionary<UniqueId, string> _current = new(), _previous = new();
    private int _currentGenerationCount;

    public void Add(UniqueId id, string text)
    {
        if (_current.TryGetValue(id, out var existingName) && existingName == text)
            return;
        var name = text.Length == 0 ? "\"\"" : SettingText.Visible(text);
        lock (_lock)
        {
            if (!_current.ContainsKey(id) && _currentGenerationCount++ == generationSize)
            {
                _previous = _current; // write _previous first, so that a concurrent Find cannot miss these names
                _current = new();
                _currentGenerationCount = 1;
            }

            _current[id] = name;
        }
    }

    public string? Find(UniqueId id) => _current.TryGetValue(id, out var name) || _previous.TryGetValue(id, out name) ? name : null;
}
