namespace Mosaik.Collections;

/// <summary>A snapshot of a watched list and the first index that changed since the previous update.</summary>
/// <typeparam name="T">The type of the elements.</typeparam>
public sealed class VecUpdate<T>
{
    internal VecUpdate(VecSnapshot<T>? previousSnapshot, VecSnapshot<T> snapshot)
    {
        IsInitial = previousSnapshot is null;
        Snapshot = snapshot;
        FirstChangedIndex = snapshot.FindFirstChangeSince(previousSnapshot);
    }

    /// <summary>Gets whether this is the first update, which contains the state at the start of the watch.</summary>
    public bool IsInitial { get; }

    /// <summary>Gets a snapshot of the collection as of this update.</summary>
    public VecSnapshot<T> Snapshot { get; }

    /// <summary>
    /// Gets the first index at which the list differs from the previous update. If only the length differs, this is the
    /// shorter length. It is null if the lists are equal.
    /// </summary>
    public int? FirstChangedIndex { get; }
}
