using System.Runtime.InteropServices;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Calls;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// A <see cref="Proposal"/>, an optimistic transaction on a replicated key-value table, that is read without copying. The bytes belong to a
/// <i>batch</i>: one Raft command that holds several proposals. Replicas validate and apply batches in this form, so that they allocate only
/// the rows that they store.
/// </summary>
/// <remarks>Malformed input does not throw. It marks the reader as invalid, as does a failed <c>reader.Require</c>.</remarks>
[StructLayout(LayoutKind.Auto)]
internal readonly ref struct EncodedProposal
{
    /// <summary>Reads and validates the next proposal. The reader must span the whole of <paramref name="batch"/>.</summary>
    public EncodedProposal(scoped ref PostcardReader reader, ReadOnlySpan<byte> batch)
    {
        var allowsRanges = batch[0] == TableCommand.BatchWithRangesTag;
        var conditionCount = reader.ReadCount(TableLimits.MaxTransactionRows);
        var conditionsStart = reader.Position;
        var readRowCount = 0L;
        for (var i = 0; i < conditionCount && reader.IsValid(); i++)
        {
            var condition = new EncodedCondition(ref reader);
            readRowCount += ReadCondition.GetCost(condition.ExpectedRowCount, allowsRanges && condition is { IsRange: true, Revision: ReadCondition.AnyRevision });
        }

        reader.Require(readRowCount <= TableLimits.MaxTransactionRows);
        Conditions = batch[conditionsStart..reader.Position];

        var writeCount = reader.ReadCount(TableLimits.MaxTransactionRows);
        var writesStart = reader.Position;
        for (var i = 0; i < writeCount && reader.IsValid(); i++)
        {
            var write = new EncodedWrite(ref reader);

            // An Enqueue write adds a job to the table's outbox. Only a batch whose first byte announces jobs may contain one.
            reader.Require(write.IsValid() && (write.Kind != WriteKind.Enqueue || batch[0] != TableCommand.BatchTag));
            if (write.Kind == WriteKind.RemoveRange)
                reader.Require(allowsRanges);
            else
                RowWriteCount++;
        }

        Writes = batch[writesStart..reader.Position];
        PriorConflictCount = reader.ReadUInt32();
    }

    /// <summary>The concatenated encodings of the conditions: the keys and ranges that the transaction read, which must be unchanged.</summary>
    public ReadOnlySpan<byte> Conditions { get; }

    public ReadOnlySpan<byte> Writes { get; }

    /// <summary>The number of writes other than range removals.</summary>
    public int RowWriteCount { get; }

    /// <summary>The number of earlier attempts that conflicted. Under contention, the transaction with more conflicts gets priority.</summary>
    public uint PriorConflictCount { get; }

    /// <summary>Reads the header of a batch, and returns a reader that is positioned at the first proposal.</summary>
    public static PostcardReader OpenBatch(ReadOnlySpan<byte> batch, out CommandNumber number, out int proposalCount)
    {
        var reader = new PostcardReader(batch, PostcardForm.Canonical);
        _ = reader.ReadByte(); // the command's tag
        number = new CommandNumber(reader.ReadUInt64(), reader.ReadUInt64(), reader.ReadUInt64()); // identifies the batch across retries
        proposalCount = reader.ReadCount(TableLimits.MaxBatchProposals);
        return reader;
    }

    /// <summary>Whether a command is a batch that is well-formed and within the limits.</summary>
    public static bool IsValidBatch(ReadOnlySpan<byte> command)
    {
        if (command is not [TableCommand.BatchTag or TableCommand.BatchWithJobsTag or TableCommand.BatchWithRangesTag, ..])
            return false;
        var reader = OpenBatch(command, out var number, out var count);
        for (; count > 0 && reader.IsValid(); count--)
            _ = new EncodedProposal(ref reader, command);
        return reader.Require(number.Session != 0 && reader.IsAtEnd);
    }
}

/// <summary>A <see cref="ReadCondition"/> whose keys are slices of a batch.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly ref struct EncodedCondition
{
    public EncodedCondition(scoped ref PostcardReader reader)
    {
        From = reader.ReadBytes();
        IsRange = reader.ReadBool();
        To = IsRange ? reader.ReadBytes() : default;
        ExpectedRowCount = reader.ReadUInt32();
        Revision = reader.ReadUInt64();
    }

    /// <summary>The key that was read, or the start of the range.</summary>
    public ReadOnlySpan<byte> From { get; private init; }

    public bool IsRange { get; }

    public uint ExpectedRowCount { get; }

    /// <summary>For one key, the row's expected revision, or 0 if it must not exist. For a range, the highest allowed revision.</summary>
    public ulong Revision { get; }

    /// <summary>In a database, the id of the table or index. It is 0 if the ends of a range have different ids.</summary>
    public ulong Id => WireKey.ReadId(From) is var id && (!IsRange || WireKey.ReadId(To) == id) ? id : 0;

    /// <summary>Whether this is <see cref="WireKey.PredecessorApplied"/>.</summary>
    public bool IsPredecessorApplied => From is [0xff] && !IsRange;

    private ReadOnlySpan<byte> To { get; init; }

    public EncodedCondition WithoutId() => this with { From = From[WireKey.IdBytes..], To = IsRange ? To[WireKey.IdBytes..] : default };

    /// <summary>Checks the rows or index entries of a table. If the table has no newer row at all, counting a range replaces visiting its rows.</summary>
    public bool HoldsIn(Tree<StoredItem> rows, TableRows table) => IsRange
        ? rows.Satisfies(Decode() with { Revision = table.MaxRowRevision <= Revision ? ReadCondition.AnyRevision : Revision })
        : rows.HasRevision(From, Revision);

    public ReadCondition Decode() => new(From.ToArray(), IsRange ? To.ToArray() : null, ExpectedRowCount, Revision);
}

/// <summary>A <see cref="RowWrite"/> whose key and content are slices of a batch.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly ref struct EncodedWrite
{
    public EncodedWrite(scoped ref PostcardReader reader)
    {
        Kind = (WriteKind)reader.ReadUInt32((uint)WriteKind.RemoveRange);
        SortKey = reader.ReadBytes();
        Content = reader.ReadBytes();
        Lifetime = (LifetimeKind)reader.ReadUInt32((uint)LifetimeKind.Unchanged);
        LifetimeMilliseconds = reader.TryReadInt64(out var milliseconds) ? milliseconds : 0;
    }

    public EncodedWrite(RowWrite write)
    {
        (Kind, Lifetime, LifetimeMilliseconds) = (write.Kind, write.Lifetime, write.Milliseconds);
        SortKey = write.SortKey;
        Content = write.Content;
    }

    /// <summary>Creates the write that would store a row of a snapshot.</summary>
    public EncodedWrite(ReadOnlySpan<byte> sortKey, ReadOnlySpan<byte> content, long expiresAt)
    {
        (Kind, Lifetime, LifetimeMilliseconds) = (WriteKind.Set, LifetimeKind.Until, expiresAt);
        SortKey = sortKey;
        Content = content;
    }

    public WriteKind Kind { get; }

    /// <summary>The row's key in an order-preserving encoding.</summary>
    public ReadOnlySpan<byte> SortKey { get; private init; }

    /// <summary>For Set, the serialized key and value, each with a length prefix. For Enqueue, the job. For RemoveRange, the end.</summary>
    public ReadOnlySpan<byte> Content { get; private init; }

    public LifetimeKind Lifetime { get; }

    public long LifetimeMilliseconds { get; } // a time to live or a Unix time, depending on Lifetime

    /// <summary>In a database, the id of the table. It is 0 if the ends of a range have different ids.</summary>
    public ulong Id => WireKey.ReadId(SortKey) is var id && (Kind != WriteKind.RemoveRange || WireKey.ReadId(Content) == id) ? id : 0;

    /// <summary>The serialized value of a Set.</summary>
    public ReadOnlySpan<byte> Value
    {
        get
        {
            var reader = new PostcardReader(Content);
            _ = reader.ReadBytes(); // the key
            return reader.ReadBytes();
        }
    }

    public EncodedWrite WithoutId() =>
        this with { SortKey = SortKey[WireKey.IdBytes..], Content = Kind == WriteKind.RemoveRange ? Content[WireKey.IdBytes..] : Content };

    public bool IsValid()
    {
        if (SortKey.Length > TableLimits.MaxSortKeyBytes || LifetimeMilliseconds is < 0 or > AgreedClock.MaxTimestamp)
            return false;
        if (Kind == WriteKind.Enqueue)
            return Content.Length is > TableOutbox.RowIdBytes and <= TableLimits.MaxValueBytes; // a job id, followed by the job
        if (Kind == WriteKind.RemoveRange)
            return Content.Length <= TableLimits.MaxSortKeyBytes;
        if (Kind != WriteKind.Set)
            return Content.IsEmpty;
        var reader = new PostcardReader(Content, PostcardForm.Canonical);
        return reader.TryReadBytes(TableLimits.MaxKeyBytes, out _) && reader.TryReadBytes(TableLimits.MaxValueBytes, out _) && reader.IsAtEnd;
    }

    public RowWrite Decode() => new(Kind, SortKey.ToArray(), Content.ToArray(), Lifetime, LifetimeMilliseconds);
}
