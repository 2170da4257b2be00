using Mosaik.Collections.Protocol;
using Mosaik.Postcard;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// The reads of a starving transaction, which other writes should leave unchanged until its next attempt. If only the failed read were
/// protected, a transaction that reads several hot rows would lose a different one in each attempt. The limits of a transaction bound the size.
/// </summary>
internal sealed class ProtectedReads
{
    // Each write is compared with each listed read, so further keys are hashed, and further ranges are merged.
    private const int MaxListedKeys = 16, MaxListedRanges = 256;

    private readonly List<ReadCondition> _listed;
    private readonly HashSet<byte[]>? _hashedKeys;

    public ProtectedReads(EncodedProposal proposal, EncodedCondition failedRead, bool isDatabase)
    {
        _listed = [FailedRead = failedRead.Decode()];
        for (var reader = new PostcardReader(proposal.Conditions); !reader.IsAtEnd;)
        {
            var read = new EncodedCondition(ref reader);
            if (read.IsRange == failedRead.IsRange && read.From.SequenceEqual(failedRead.From))
                continue;
            if (_listed.Count < (read.IsRange ? MaxListedRanges : MaxListedKeys))
                _listed.Add(read.Decode());
            else if (read.IsRange)
                MergeRange(read.Decode(), isDatabase);
            else
                (_hashedKeys ??= new(EncodedKeyComparer.Instance)).Add(read.From.ToArray());
        }
    }

    public ReadCondition FailedRead { get; }

    public bool AreInvalidatedBy(RowWrite write, TableState state)
    {
        var isRange = write.Kind == WriteKind.RemoveRange;
        foreach (var read in _listed)
        {
            if (state.Invalidates(write, read) || (isRange && write.Range.Covers(read.From)))
                return true;
        }

        return _hashedKeys is not null && (isRange ? HasHashedKeyIn(write.Range) : _hashedKeys.Contains(write.SortKey));
    }

    private bool HasHashedKeyIn(ReadCondition range) => _hashedKeys?.Any(key => range.Covers(key)) == true;

    // The merged range also covers the rows between its parts, which only delays more writes.
    private void MergeRange(ReadCondition range, bool isDatabase)
    {
        var position = _listed.FindLastIndex(other => other.To is not null && (!isDatabase || WireKey.ReadId(other.From) == WireKey.ReadId(range.From)));
        if (position < 0)
        {
            _listed.Add(range);
            return;
        }

        var merged = _listed[position];
        _listed[position] = merged with
        {
            From = range.From.AsSpan().SequenceCompareTo(merged.From) < 0 ? range.From : merged.From,
            To = range.To.AsSpan().SequenceCompareTo(merged.To) > 0 ? range.To : merged.To,
        };
    }
}
