using Mosaik.Groups.Protocol.Raft.Leading;

namespace Mosaik.Groups.Driver.Calls;

/// <summary>Counts the migrations on this node that need a group to stay sealed (read-only).</summary>
internal sealed class SealHolders
{
    private int _count;

    /// <summary>Schedules the unseal requests. Only the group's event loop uses it.</summary>
    public SealRelease Release { get; } = new();

    /// <summary>Whether a migration needs the seal. Any thread may read it.</summary>
    public bool IsHeld => Volatile.Read(ref _count) > 0;

    /// <summary>Adjusts the number of local migrations that need the seal. Any thread may call it.</summary>
    public void AddHolders(int delta) => Interlocked.Add(ref _count, delta);
}
