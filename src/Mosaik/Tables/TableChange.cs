namespace Mosaik.Collections;

/// <summary>A change in the change feed of a table.</summary>
/// <typeparam name="TKey">The type of the keys.</typeparam>
/// <typeparam name="TValue">The type of the values.</typeparam>
public sealed class TableChange<TKey, TValue>
    where TKey : notnull
{
    private readonly TableRow<TKey, TValue>? _row;

    internal TableChange(TableRow<TKey, TValue>? row, TableCheckpoint checkpoint) => (_row, Checkpoint) = (row, checkpoint);

    /// <summary>Gets the kind of the change.</summary>
    public TableChangeKind Kind => _row?.Item.Kind ?? TableChangeKind.Reset;

    /// <summary>Gets the key that has changed. For a reset, it is the default value of the type.</summary>
    public TKey Key => _row is null ? default! : _row.Key; // a reset has no key

    /// <summary>Gets the new row, or null unless the kind is <see cref="TableChangeKind.Set"/>.</summary>
    public TableRow<TKey, TValue>? Row => Kind == TableChangeKind.Set ? _row : null;

    /// <summary>Gets the revision of the change, which all changes of one transaction share. For a reset, it is 0.</summary>
    public Revision Revision => _row?.Revision ?? default;

    /// <summary>Gets the checkpoint from which to resume once this change has been processed.</summary>
    public TableCheckpoint Checkpoint { get; }

    /// <summary>Returns the kind and the key.</summary>
    /// <returns>The string representation.</returns>
    public override string ToString() => _row is null ? nameof(TableChangeKind.Reset) : $"{Kind} {Key}";
}
