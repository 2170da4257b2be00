namespace Mosaik.Collections;

/// <summary>A snapshot of a watched set and the changes since the previous update.</summary>
/// <typeparam name="T">The type of the elements.</typeparam>
public sealed class SetUpdate<T>
    where T : notnull
{
    private readonly SetSnapshot<T>? _previousSnapshot;

    internal SetUpdate(SetSnapshot<T>? previousSnapshot, SetSnapshot<T> snapshot) => (_previousSnapshot, Snapshot) = (previousSnapshot, snapshot);

    /// <summary>Gets whether this is the first update, which contains the state at the start of the watch.</summary>
    public bool IsInitial => _previousSnapshot is null;

    /// <summary>Gets a snapshot of the collection as of this update.</summary>
    public SetSnapshot<T> Snapshot { get; }

    /// <summary>
    /// Gets the elements that were added or removed since the previous update, or all elements for the first update.
    /// </summary>
    public IReadOnlyList<SetChange<T>> Changes => field ??= Snapshot.GetChangesSince(_previousSnapshot);
}
