using Mosaik.Groups.Protocol.Raft.Leading;

namespace Mosaik.Groups.Driver.Calls;

/// <summary>Counts the migrations on this node that need a group to stay sealed (read-only). The count is thread-safe.</summary>
internal sealed class SealHolders
{
    private int _count;

    /// <summary>Schedules the unseal requests. Only the group's event loop uses it.</summary>
    public UnsealCoordinator UnsealCoordinator { get; } = new();

    public bool HasHolders => Volatile.Read(ref _count) > 0;

    public void AdjustCount(int delta) => Interlocked.Add(ref _count, delta);
}
