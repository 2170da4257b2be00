using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Calls;
using Mosaik.Jobs.Protocol.Outbox;
using Mosaik.Postcard;
using Mosaik.Tables.Protocol.Databases;
using PolyType;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// A command in the Raft log of a replicated table (docs/protocol/tables.md#commands). The tags and the field order are part of the wire and
/// storage formats. Newer commands need a feature level: a version of the command set that all members have agreed on.
/// </summary>
[GenerateShape, DeferredCases]
[DerivedTypeShape(typeof(Batch), Tag = BatchTag)]
[DerivedTypeShape(typeof(Expire), Tag = 1)]
[DerivedTypeShape(typeof(Revoke), Tag = 2)]
[DerivedTypeShape(typeof(Release), Tag = 3)]
[DerivedTypeShape(typeof(Copy), Tag = 4)]
[DerivedTypeShape(typeof(Clear), Tag = 5)]
[DerivedTypeShape(typeof(ExpireRows), Tag = FirstTagOfLevel2)]
[DerivedTypeShape(typeof(CopyExpiring), Tag = 7)]
[DerivedTypeShape(typeof(BatchWithJobs), Tag = BatchWithJobsTag)]
[DerivedTypeShape(typeof(Acknowledge), Tag = 9)]
[DerivedTypeShape(typeof(BatchWithRanges), Tag = BatchWithRangesTag)]
[DerivedTypeShape(typeof(Declare), Tag = FirstDatabaseTag)]
[DerivedTypeShape(typeof(ClearTable), Tag = 12)]
[DerivedTypeShape(typeof(BuildIndex), Tag = 13)]
internal abstract partial record TableCommand
{
    public const int FirstTagOfLevel2 = 6, FirstTagOfLevel3 = 8, FirstTagOfLevel4 = 10, FirstDatabaseTag = 11;
    public const int BatchTag = 0, BatchWithJobsTag = FirstTagOfLevel3, BatchWithRangesTag = FirstTagOfLevel4;
    public const int RangeLevel = 4;

    /// <summary>A batch of any feature level.</summary>
    internal interface IBatch
    {
        Proposal[] Proposals { get; }
    }

    /// <summary>Decodes a command. Also returns null if the command exists only for databases, or only for standalone tables, and does not fit.</summary>
    public static TableCommand? Decode(ReadOnlySpan<byte> bytes, bool isDatabase) =>
        Decode(bytes) is { } command && (isDatabase ? command is not Clear : bytes[0] < FirstDatabaseTag) ? command : null;

    /// <summary>Decodes a command, or returns null if it is malformed or exceeds a limit.</summary>
    public static TableCommand? Decode(ReadOnlySpan<byte> bytes)
    {
        if (!PostcardSerializer.Default.TryDecode<TableCommand>(bytes, out var command, PostcardForm.Canonical).IsSuccess)
            return null;
        var isValid = command switch
        {
            IBatch => EncodedProposal.IsValidBatch(bytes),
            Acknowledge acknowledge => acknowledge.Ack.Ids.Length <= OutboxBatch.MaxJobs,
            Copy copy => copy.Write is { Kind: WriteKind.Set, Lifetime: LifetimeKind.Unlimited } && copy.Write.IsValid(),
            CopyExpiring copy => copy.Write is { Kind: WriteKind.Set, Lifetime: LifetimeKind.Until } && copy.Write.IsValid(),
            ExpireRows expire => expire.Rows.Length <= TableLimits.MaxTransactionRows,
            Declare declare => declare.Tables.Length <= Catalog.MaxTables
                && Math.Max(declare.Indexes.Length, declare.Drops.Length) <= Catalog.MaxTables * Catalog.MaxIndexesPerTable
                && Array.TrueForAll(declare.Indexes, static index => IndexDefinition.Decode(index) is not null),
            BuildIndex build => build.MaxRows is > 0 and <= TableLimits.MaxTransactionRows,
            _ => true,
        };
        return isValid ? command : null;
    }

    public byte[] Encode() => PostcardSerializer.Default.Encode(this);

    /// <summary>Encodes the command after space for the leader's timestamp, so that the group can submit the bytes without copying them.</summary>
    public byte[] EncodeWithTimestampPlaceholder()
    {
        var writer = new PostcardWriter([]);
        writer.Take(AgreedClock.TimestampLength).Clear();
        PostcardSerializer.Default.GetConverter<TableCommand>().Write(ref writer, this);
        return writer.ToArrayAndDispose();
    }

    /// <summary>
    /// Applies several independent transactions from one process, and renews that process's lease. Rows that the process has written as
    /// ephemeral live only as long as the lease.
    /// </summary>
    /// <param name="Number">Identifies the process and the batch, so that a retry is applied only once.</param>
    /// <param name="Proposals">The transactions.</param>
    internal sealed record Batch(CommandNumber Number, Proposal[] Proposals) : TableCommand, IBatch
    {
        public bool HasJobs() => Array.Exists(Proposals, static proposal => proposal.HasJobs());
    }

    /// <summary>
    /// A batch whose transactions may also enqueue jobs. The jobs stay in the table's outbox until they reach their work queue. The separate
    /// tag shows that the batch needs feature level 3.
    /// </summary>
    internal sealed record BatchWithJobs(CommandNumber Number, Proposal[] Proposals) : TableCommand, IBatch;

    /// <summary>A batch whose transactions may enqueue jobs, and remove or count ranges of any size. It needs feature level 4.</summary>
    internal sealed record BatchWithRanges(CommandNumber Number, Proposal[] Proposals) : TableCommand, IBatch;

    /// <summary>Deletes jobs from the outbox after their queue has accepted them. The command needs feature level 3.</summary>
    internal sealed record Acknowledge(OutboxAck Ack) : TableCommand;

    /// <summary>Removes rows whose time to live has passed.</summary>
    internal sealed record Expire : TableCommand;

    /// <summary>
    /// Hides the ephemeral rows of a process whose lease has expired, until that process reconnects. The command has no effect if the
    /// process has renewed its lease since batch number <paramref name="Renewal"/>.
    /// </summary>
    internal sealed record Revoke(ulong Owner, ulong Renewal) : TableCommand;

    /// <summary>Removes the ephemeral rows of a process that is closing the table.</summary>
    internal sealed record Release(ulong Owner) : TableCommand;

    /// <summary>Adds a row that a migration copies from its source.</summary>
    internal sealed record Copy(RowWrite Write) : TableCommand;

    internal sealed record Clear : TableCommand;

    /// <summary>
    /// Removes rows whose time to live has passed, but which <see cref="Expire"/> would miss because the table's clock was set back. A row
    /// that has changed since it was listed is skipped. Requires feature level 2.
    /// </summary>
    internal sealed record ExpireRows(ReadCondition[] Rows) : TableCommand;

    /// <summary>Like <see cref="Copy"/>, for a row with an expiration time. It needs feature level 2.</summary>
    internal sealed record CopyExpiring(RowWrite Write) : TableCommand;

    /// <summary>Changes the catalog of a database. The command has no effect if the catalog has another version, or would become invalid.</summary>
    /// <param name="ExpectedVersion">The version that the sender has seen.</param>
    /// <param name="Tables">New tables, and new definitions of existing tables, which keep their rows.</param>
    /// <param name="Indexes">The encoded definitions of new indexes.</param>
    /// <param name="Drops">The ids of the tables and indexes to remove. A table's indexes are removed with the table.</param>
    internal sealed record Declare(ulong ExpectedVersion, CatalogTable[] Tables, byte[][] Indexes, ulong[] Drops) : TableCommand;

    /// <summary>Removes all rows of a database's table, and resets the table's change feeds.</summary>
    internal sealed record ClearTable(ulong Id) : TableCommand;

    /// <summary>Adds the next rows to an incomplete index.</summary>
    internal sealed record BuildIndex(ulong Id, uint MaxRows) : TableCommand;
}
