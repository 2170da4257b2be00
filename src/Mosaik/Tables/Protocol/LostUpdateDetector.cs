namespace Mosaik.Tables.Protocol;

/// <summary>
/// Finds the rows that an attempt has set twice, where the second value stems from a version of the row that lacks the first write. For
/// example, a transfer loads one account twice, or a range is read again after a write. Writes are identified by their positions in the attempt.
/// </summary>
/// <remarks>
/// Such a write is only suspicious. A correct function can undo its first write with a changed older copy, or subtract a running total from
/// the original value, and makes the same calls.
/// </remarks>
internal sealed class LostUpdateDetector(TransactionAttempt attempt)
{
    private readonly List<Overwrite> _overwrites = [];
    private readonly Dictionary<int, TableItem?> _staleReads = []; // for a write, the older version that a range has returned afterwards
    private readonly HashSet<int> _readWrites = []; // the writes that the function has read back

    public void OnStaleRead(int missedWrite, TableItem? row) => _staleReads[missedWrite] = row;

    public void OnReadBack(int write) => _readWrites.Add(write);

    /// <param name="replacedWrite">The earlier write of the row.</param>
    /// <param name="save">The new write.</param>
    /// <param name="value">The written object, or null if its type is immutable.</param>
    /// <param name="earlierSave">The previous write of that object.</param>
    public void OnOverwritten(int replacedWrite, SavedValue save, object? value, SavedValue? earlierSave) =>
        _overwrites.Add(new(replacedWrite, save, value, earlierSave));

    /// <summary>Returns the first suspicious write as a mistake, or null.</summary>
    public TransactionMistake? FindLostUpdate(ValueTracker? values)
    {
        foreach (var overwrite in _overwrites)
        {
            if (IsSuspicious(overwrite, values))
                return new(MistakeKind.LostUpdate, overwrite.Save.Inspector.Store);
        }

        return null;
    }

    private bool IsSuspicious(Overwrite overwrite, ValueTracker? values)
    {
        var (replacedIndex, save, value, earlierSave) = overwrite;
        var replaced = attempt.GetWrite(replacedIndex);
        if (earlierSave is { } earlier && attempt.GetWrite(earlier.WriteIndex).SortKey.AsSpan().SequenceEqual(replaced.SortKey))
            return earlier.WriteIndex != replacedIndex && !Restores(earlier.Encoded);
        if (value is not null && values?.FindRead(value) is { } read && attempt.IsWriteTo(read.Table, read.Item.KeyBytes, replaced))
            return !read.Item.Bytes.SequenceEqual(replaced.Content) && !Restores(read.Stored);
        return !_readWrites.Contains(replacedIndex) && _staleReads.TryGetValue(replacedIndex, out var stale) && (stale is null || !Restores(stale.GetPart(1)));

        // Writing the older version unchanged undoes the first write.
        bool Restores(ReadOnlySpan<byte> version) => save.Inspector.IsEquivalent(version, save.Encoded);
    }

    private readonly record struct Overwrite(int ReplacedWrite, SavedValue Save, object? Value, SavedValue? EarlierSave);
}
