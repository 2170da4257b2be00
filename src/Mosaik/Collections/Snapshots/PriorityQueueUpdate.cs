namespace Mosaik.Collections;

/// <summary>A snapshot of a watched priority queue and the changes since the previous update.</summary>
/// <typeparam name="TPriority">The type of the priorities.</typeparam>
/// <typeparam name="TKey">The type of the keys.</typeparam>
/// <typeparam name="TValue">The type of the values.</typeparam>
public sealed class PriorityQueueUpdate<TPriority, TKey, TValue>
    where TPriority : notnull
    where TKey : notnull
{
    private readonly PriorityQueueSnapshot<TPriority, TKey, TValue>? _previousSnapshot;

    internal PriorityQueueUpdate(
        PriorityQueueSnapshot<TPriority, TKey, TValue>? previousSnapshot, PriorityQueueSnapshot<TPriority, TKey, TValue> snapshot) =>
        (_previousSnapshot, Snapshot) = (previousSnapshot, snapshot);

    /// <summary>Gets whether this is the first update, which contains the state at the start of the watch.</summary>
    public bool IsInitial => _previousSnapshot is null;

    /// <summary>Gets a snapshot of the collection as of this update.</summary>
    public PriorityQueueSnapshot<TPriority, TKey, TValue> Snapshot { get; }

    /// <summary>Gets the entries that changed since the previous update, or all entries for the first update.</summary>
    public IReadOnlyList<PriorityChange<TPriority, TKey, TValue>> Changes => field ??= Snapshot.GetChangesSince(_previousSnapshot);
}
