namespace Mosaik.Tables.Protocol.Databases;

/// <summary>The result of comparing a release's schema with a database's state.</summary>
/// <param name="Declaration">The command that adds what the catalog lacks, or null. It must pass <see cref="SchemaReconciler.Check"/> first.</param>
/// <param name="Problems">Why the schema is not fully usable, with the most severe problem first.</param>
internal sealed record SchemaPlan(TableCommand.Declare? Declaration, SchemaProblem[] Problems)
{
    public bool IsReady => Problems.Length == 0;

    /// <summary>The unique indexes of the schema that refuse no duplicate yet. The release relies on them, so it must not set rows of their tables.</summary>
    public IndexDefinition[] UnenforcedIndexes { get; init; } = [];

    /// <summary>Returns the unenforced unique index that a transaction could violate, or null.</summary>
    public IndexDefinition? FindUnenforcedIndex(Proposal proposal)
    {
        foreach (var index in UnenforcedIndexes)
        {
            if (Array.Exists(proposal.Writes, write => write.Kind == WriteKind.Set && WireKey.ReadId(write.SortKey) == index.TableId))
                return index;
        }

        return null;
    }

    /// <summary>Returns the problem that holds back calls to a table or, for id 0, the database's transactions and snapshots.</summary>
    public SchemaProblem? FindBlocker(ulong tableId) => tableId == 0
        ? Array.Find(Problems, static problem => problem.Kind == SchemaProblemKind.Pending)
        : Problems.Where(problem => problem.BlockedTable == tableId).MaxBy(static problem => problem.FailsFast);
}

/// <param name="Kind">The kind of problem.</param>
/// <param name="Cause">A clause that states the problem.</param>
/// <param name="Fix">A sentence without its period, or null if the problem resolves itself.</param>
internal sealed record SchemaProblem(SchemaProblemKind Kind, string Cause, string? Fix = null)
{
    /// <summary>The table that must not be used, or 0.</summary>
    public ulong BlockedTable { get; init; }

    /// <summary>The index that has the problem, or 0.</summary>
    public ulong IndexId { get; init; }

    /// <summary>A row that has the problem, or null. The cause omits the row's key, because a probe's response may be public.</summary>
    public (ulong TableId, TableItem Item)? Row { get; init; }

    /// <summary>Whether calls fail immediately instead of waiting.</summary>
    public bool FailsFast { get; init; } = Kind != SchemaProblemKind.Pending;

    public string Reason => Fix is null ? Cause : $"{Cause}. {Fix}";

    /// <summary>Whether two problems have the same fix and row key. Their causes may have different numbers.</summary>
    public static bool AreAlike(SchemaProblem? left, SchemaProblem? right) => left?.Fix == right?.Fix
        && (left?.Row?.Item is not { } leftRow || right?.Row?.Item is not { } rightRow || leftRow.KeyBytes.SequenceEqual(rightRow.KeyBytes));
}

/// <summary>The kinds of <see cref="SchemaProblem"/>, in order of severity.</summary>
internal enum SchemaProblemKind
{
    /// <summary>A migration fills a table, which may need the rollout to continue.</summary>
    Filling,

    /// <summary>A table or an index is being declared or built. Calls wait.</summary>
    Pending,

    /// <summary>A unique index cannot be enforced. The release can still read and remove the rows of its table.</summary>
    Duplicates,

    /// <summary>The schema conflicts with the catalog, the rows or the quota.</summary>
    Refused,
}
