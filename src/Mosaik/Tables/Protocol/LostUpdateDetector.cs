using System.Runtime.InteropServices;
using System.Text.Json;
using Mosaik.Collections.Protocol;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// Finds the rows that an attempt has set twice, where the second value stems from a version of the row that lacks the first write. For
/// example, a transfer loads one account twice, or a range is read again after a write. Writes are identified by their positions in the attempt.
/// </summary>
/// <remarks>
/// Such a write is only suspicious, because setting a flag twice loses nothing. The runner therefore repeats the function with
/// <see cref="TransactionAttempt.SharedValues"/>, where each such row is one current object, as in a dictionary. A different result proves the loss.
/// </remarks>
internal sealed class LostUpdateDetector(TransactionAttempt attempt)
{
    private readonly List<Overwrite> _overwrites = [];
    private readonly Dictionary<int, TableItem?> _staleReads = []; // for a write, the older version that a range has returned afterwards
    private readonly HashSet<int> _readWrites = []; // the writes that the function has read back

    /// <summary>Returns whether the second of three runs, which has shared the row's value, disagrees with the other two runs.</summary>
    public static bool IsProven(TableItem? first, TableItem? shared, TableItem? last, bool isJson)
    {
        if (first is null || last is null)
            return false;
        if (shared is null)
            return true;
        if (!isJson)
            return first.Bytes.SequenceEqual(last.Bytes) && !shared.Bytes.SequenceEqual(last.Bytes);
        return Disagrees(Parse(first), Parse(shared), Parse(last));

        static JsonElement Parse(TableItem row) =>
            JsonElement.Parse(row.GetPart(1), new() { MaxDepth = int.MaxValue, AllowTrailingCommas = true, CommentHandling = JsonCommentHandling.Skip });
    }

    public void OnStaleRead(int missedWrite, TableItem? row) => _staleReads[missedWrite] = row;

    public void OnReadBack(int write) => _readWrites.Add(write);

    /// <param name="replacedWrite">The earlier write of the row.</param>
    /// <param name="save">The new write.</param>
    /// <param name="value">The written object, or null if its type is immutable.</param>
    /// <param name="earlierSave">The previous write of that object.</param>
    public void OnOverwritten(int replacedWrite, SavedValue save, object? value, SavedValue? earlierSave) =>
        _overwrites.Add(new(replacedWrite, save, value, earlierSave));

    /// <summary>Returns the suspicious rows by the keys with which they are sent, or null.</summary>
    public Dictionary<byte[], ValueInspector>? FindSuspects(ValueTracker? values)
    {
        Dictionary<byte[], ValueInspector>? suspects = null;
        foreach (var overwrite in _overwrites)
        {
            if (IsSuspicious(overwrite, values))
                (suspects ??= new(EncodedKeyComparer.Instance))[attempt.GetWrite(overwrite.ReplacedWrite).SortKey] = overwrite.Save.Inspector;
        }

        return suspects;
    }

    // A member that differs between the first and the last run, such as a timestamp, proves nothing.
    private static bool Disagrees(JsonElement first, JsonElement shared, JsonElement last)
    {
        if (AreEqual(first, last))
            return !AreEqual(shared, last);
        if (first.ValueKind != last.ValueKind || shared.ValueKind != last.ValueKind)
            return false;
        if (last.ValueKind == JsonValueKind.Array)
        {
            return first.GetArrayLength() == last.GetArrayLength() && (shared.GetArrayLength() != last.GetArrayLength()
                || first.EnumerateArray().Zip(shared.EnumerateArray(), last.EnumerateArray()).Any(static runs => Disagrees(runs.First, runs.Second, runs.Third)));
        }

        return last.ValueKind == JsonValueKind.Object && last.EnumerateObject().Any(member => first.TryGetProperty(member.Name, out var firstMember)
            && (!shared.TryGetProperty(member.Name, out var sharedMember) || Disagrees(firstMember, sharedMember, member.Value)));

        static bool AreEqual(JsonElement left, JsonElement right) => JsonMarshal.GetRawUtf8Value(left).SequenceEqual(JsonMarshal.GetRawUtf8Value(right));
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
