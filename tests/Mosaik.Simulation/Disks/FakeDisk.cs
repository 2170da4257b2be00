using Mosaik.FileSystem;
using Mosaik.Quic;

namespace Mosaik.Simulation.Disks;

/// <summary>
/// A simulated disk with a page cache. Killing a process preserves the cache. A power loss keeps or drops each unflushed sector and
/// directory entry at random. As on Linux, a failed flush marks sectors as clean without persisting them.
/// </summary>
internal sealed class FakeDisk(RandomSource random)
{
    public const string NoSpaceMessage = "No space left on device";

    private readonly List<FakeFolder> _folders = [];
    private FakeFolder? _root;

    /// <summary>The root directory.</summary>
    public IDisk Root => _root ??= Add("/data");

    /// <summary>The number of disk operations until the process is killed.</summary>
    public int OperationsLeft { get; set; } = int.MaxValue;

    /// <summary>Whether the next flush of a file fails.</summary>
    public bool FailsNextFlush { get; set; }

    /// <summary>The name of a file that cannot be replaced, as on Windows while another process reads it.</summary>
    public string? FileInUse { get; set; }

    /// <summary>The name of the files that cannot be opened, as if they were on a bad sector.</summary>
    public string? UnreadableFile { get; set; }

    /// <summary>The capacity in bytes.</summary>
    public long Capacity { get; set; } = long.MaxValue;

    /// <summary>The total size of all writes.</summary>
    public long BytesWritten { get; set; }

    /// <summary>The number of fsyncs of files.</summary>
    public int Flushes { get; set; }

    /// <summary>Bytes of all files.</summary>
    public long Used => _folders.Sum(folder => folder.Used);

    /// <summary>Simulates a power loss.</summary>
    public void LosePower()
    {
        foreach (var folder in _folders)
            folder.LosePower(random);
    }

    /// <summary>
    /// Flips one bit in a random block that <paramref name="isAllowed"/> accepts. Returns its location, or null if there is no such block.
    /// </summary>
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
            throw new IOException(NoSpaceMessage);
    }

    internal bool TakeFailure()
    {
        var fails = FailsNextFlush;
        FailsNextFlush = false;
        return fails;
    }
}
