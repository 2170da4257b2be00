using Mosaik.FileSystem;
using Mosaik.Quic;

namespace Mosaik.Simulation.Disks;

/// <summary>
/// A disk with a cache in front of it. A killed process leaves the cache as it is; a power cut keeps or loses every unflushed sector and
/// every unflushed name by chance, in any order. After a failed flush the sectors count as written and are not, as Linux has it.
/// </summary>
internal sealed class FakeDisk(RandomSource random)
{
    public const string NoRoom = "No space left on device";

    private readonly List<FakeFolder> _folders = [];
    private FakeFolder? _root;

    /// <summary>The uppermost folder.</summary>
    public IDisk Root => _root ??= Add("/data");

    /// <summary>After so many more operations the process is killed, wherever it is then.</summary>
    public int OperationsLeft { get; set; } = int.MaxValue;

    /// <summary>Whether the next flush of a file fails.</summary>
    public bool FailsNextFlush { get; set; }

    /// <summary>The name of a file that cannot be replaced, as on Windows while another process reads it.</summary>
    public string? FileInUse { get; set; }

    /// <summary>What fits on it, in bytes.</summary>
    public long Capacity { get; set; } = long.MaxValue;

    /// <summary>The total size of all writes.</summary>
    public long BytesWritten { get; set; }

    /// <summary>Bytes of all files.</summary>
    public long Used => _folders.Sum(folder => folder.Used);

    /// <summary>Loses power.</summary>
    public void Cut()
    {
        foreach (var folder in _folders)
            folder.Cut(random);
    }

    /// <summary>Changes one bit of what is on the disk, where it may; tells where, null when there is no such place.</summary>
    public string? Flip(Func<string, int, bool> isAllowed)
    {
        var places = _folders.SelectMany(f => f.Blocks()).Where(p => isAllowed(p.Name, p.Block)).ToArray();
        if (places.Length == 0)
            return null;
        var (file, name, block) = places[random.NextBelow(places.Length)];
        return $"{name}@{file.Flip(block, random)}";
    }

    internal FakeFolder Add(string path)
    {
        var folder = new FakeFolder(this, path);
        _folders.Add(folder);
        return folder;
    }

    internal void Step()
    {
        if (--OperationsLeft <= 0)
            throw new KilledException();
    }

    internal void Grow(long bytes)
    {
        if (bytes > 0 && Used + bytes > Capacity)
            throw new IOException(NoRoom);
    }

    internal bool TakeFailure()
    {
        var fails = FailsNextFlush;
        FailsNextFlush = false;
        return fails;
    }
}
