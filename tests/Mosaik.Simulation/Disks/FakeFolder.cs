using Mosaik.FileSystem;
using Mosaik.Quic;

namespace Mosaik.Simulation.Disks;

/// <summary>One folder of a <see cref="FakeDisk"/>.</summary>
internal sealed class FakeFolder(FakeDisk disk, string path) : IDisk
{
    private readonly Dictionary<string, FakeFolder> _folders = new(StringComparer.Ordinal);
    private readonly List<Action<Dictionary<string, FakeFile>>> _changes = [];
    private Dictionary<string, FakeFile> _names = new(StringComparer.Ordinal);
    private Dictionary<string, FakeFile> _durable = new(StringComparer.Ordinal);

    /// <inheritdoc/>
    public string Path => path;

    /// <summary>Bytes of its files.</summary>
    public long Used => _names.Values.Sum(file => file.Length);

    /// <inheritdoc/>
    public IReadOnlyList<string> ListFiles() => [.. _names.Keys.Order(StringComparer.Ordinal)];

    /// <inheritdoc/>
    public IReadOnlyList<string> ListDirectories() => [.. _folders.Keys.Order(StringComparer.Ordinal)];

    /// <inheritdoc/>
    public IDisposable? TryLock() => new MemoryStream(); // worlds start one process at a time

    /// <inheritdoc/>
    public bool IsDiskFullError(IOException error) => error.Message == FakeDisk.NoSpaceMessage;

    /// <inheritdoc/>
    public IDisk OpenDirectory(string directory)
    {
        if (!_folders.TryGetValue(directory, out var found))
            _folders.Add(directory, found = disk.Add($"{path}/{directory}"));
        return found;
    }

    /// <inheritdoc/>
    public IDiskFile OpenFile(string name) => name == disk.UnreadableFile ? throw new IOException("Input/output error")
        : _names.TryGetValue(name, out var file) ? file : throw new FileNotFoundException(name);

    /// <inheritdoc/>
    public IDiskFile CreateFile(string name)
    {
        var file = new FakeFile(disk);
        Change(names => names[name] = file);
        return file;
    }

    /// <inheritdoc/>
    public bool TryReserveFile(string name, long length)
    {
        using var file = (FakeFile)CreateFile(name);
        return file.TryReserve(length);
    }

    /// <inheritdoc/>
    public void Rename(string from, string to)
    {
        if (to == disk.FileInUse)
            throw new UnauthorizedAccessException($"Access to the path '{to}' is denied.");
        var file = _names[from];
        Change(names =>
        {
            names.Remove(from);
            names[to] = file;
        });
    }

    /// <inheritdoc/>
    public void Delete(string name) => Change(names => names.Remove(name));

    /// <inheritdoc/>
    public void FlushDirectory()
    {
        disk.Step();
        _durable = new(_names, StringComparer.Ordinal);
        _changes.Clear();
    }

    /// <summary>Simulates a power loss: each directory change since the last flush is persisted or lost at random.</summary>
    public void LosePower(RandomSource random)
    {
        foreach (var change in _changes)
        {
            if (random.NextBelow(2) == 0)
                change(_durable);
        }

        _changes.Clear();
        foreach (var file in _names.Values.Concat(_durable.Values).Distinct().ToArray())
            file.LosePower(random);
        _names = new(_durable, StringComparer.Ordinal);
    }

    /// <summary>All blocks of all files.</summary>
    public IEnumerable<(FakeFile File, string Name, int Block)> Blocks() =>
        from entry in _names.OrderBy(n => n.Key, StringComparer.Ordinal)
        from block in Enumerable.Range(0, (int)((entry.Value.Length + 4095) / 4096))
        select (entry.Value, entry.Key, block);

    private void Change(Action<Dictionary<string, FakeFile>> change)
    {
        disk.Step();
        change(_names);
        _changes.Add(change);
    }
}
