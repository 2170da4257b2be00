using System.Runtime.CompilerServices;
using Mosaik.Collections.Protocol;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// Remembers the mutable objects that one attempt has received and saved, to find modifications that no write contains. EF Core saves such
/// a change, so its users would lose the change without noticing. The tracker has one entry for each row object that the function receives.
/// </summary>
internal sealed class ValueTracker(TransactionAttempt attempt)
{
    private readonly List<TrackedRead> _reads = [];
    private Dictionary<object, SavedValue>? _saves; // the last write of each object, which a loop may reuse
    private Dictionary<object, TrackedRead>? _readsByValue; // built after the function has returned, and only if a row was written twice

    public void OnRead(TrackedRead read) => _reads.Add(read);

    /// <summary>Records a write of an object, possibly under another key. Returns the object's previous write.</summary>
    public SavedValue? OnSaved(object value, SavedValue save)
    {
        SavedValue? previous = (_saves ??= new(ReferenceEqualityComparer.Instance)).TryGetValue(value, out var found) ? found : null;
        _saves[value] = save;
        return previous;
    }

    /// <summary>Returns the read that has decoded an object.</summary>
    public TrackedRead? FindRead(object value)
    {
        if (_readsByValue is null)
        {
            _readsByValue = new(ReferenceEqualityComparer.Instance);
            foreach (var read in _reads)
            {
                if (read.Value is { } decoded)
                    _readsByValue[decoded] = read;
            }
        }

        return _readsByValue.TryGetValue(value, out var found) ? found : null;
    }

    /// <summary>Returns a modification that the commit would lose, or null.</summary>
    public TransactionMistake? FindUnsavedChange()
    {
        var (hasSavedCopy, hasReplacedCopy) = (false, false);
        foreach (var read in _reads)
        {
            if (read.Value is not { } value)
                continue;
            if (_saves?.ContainsKey(value) == true)
                hasSavedCopy = true;
            else if (attempt.HasReplaced(read.Table, read.Item))
                hasReplacedCopy = true;
            else if (read.IsModified(value))
                return new(MistakeKind.UnsavedChange, read.Inspector.Store);
        }

        if (_saves is null)
            return null;
        foreach (var (value, save) in _saves)
        {
            if (save.Inspector.IsModified(value, save.Encoded) && !attempt.HasReplaced(attempt.GetWrite(save.WriteIndex)))
                return new(MistakeKind.ChangeAfterSet, save.Inspector.Store);
        }

        if (hasSavedCopy && hasReplacedCopy)
            SuspectDiscardedCopies(_saves);
        return null;
    }

    // The function has modified one copy of a row, and has saved another copy. It may have meant the first copy as a draft.
    private void SuspectDiscardedCopies(Dictionary<object, SavedValue> saves)
    {
        HashSet<int> writesOfCopies = [];
        foreach (var read in _reads)
        {
            if (read.Value is { } value && saves.TryGetValue(value, out var save))
                writesOfCopies.Add(save.WriteIndex);
        }

        foreach (var read in _reads)
        {
            if (read.Value is { } value && !saves.ContainsKey(value)
                && writesOfCopies.Contains(attempt.FindLastWrite(read.Table, read.Item.KeyBytes)) && read.IsModified(value))
            {
                attempt.Suspect(new(MistakeKind.DiscardedCopy, read.Inspector.Store));
            }
        }
    }
}

/// <summary>A row that a function has received.</summary>
/// <param name="Table">The id of the row's table.</param>
/// <param name="Item">The version of the row.</param>
/// <param name="Holder">The decoded value, or a row object that decodes the value on demand.</param>
/// <param name="Inspector">The inspector of the table's values.</param>
internal readonly record struct TrackedRead(ulong Table, TableItem Item, object Holder, ValueInspector Inspector)
{
    public object? Value => Holder is IDecodedRow row ? row.DecodedValue : Holder;

    public ReadOnlySpan<byte> Stored => Item.GetPart(1);

    [SkipLocalsInit]
    public bool IsModified(object value) => Inspector.IsModified(value, Item.GetPart(1, stackalloc byte[StoredItem.BufferBytes]));
}

/// <summary>A value that a function has written.</summary>
/// <param name="WriteIndex">The position among the attempt's writes.</param>
/// <param name="Encoded">The value at that moment, without the members of another release.</param>
/// <param name="Inspector">The inspector of the table's values.</param>
internal readonly record struct SavedValue(int WriteIndex, byte[] Encoded, ValueInspector Inspector);

/// <summary>A row object that decodes its value on demand.</summary>
internal interface IDecodedRow
{
    /// <summary>The object that the row has returned as its value, or null.</summary>
    object? DecodedValue { get; }
}
