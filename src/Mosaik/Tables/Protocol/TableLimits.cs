using Mosaik.Collections;
using Mosaik.Primitives;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// The limits of a table. They affect the results of commands, so they must be the same on all members and in all Mosaik versions.
/// </summary>
/// <param name="MaxTombstones">The maximum number of tombstones kept for the change feed. Tests use a small number.</param>
/// <param name="MaxSweepRows">The maximum number of rows that one command expires, hides or restores (see <see cref="LeaseDuration"/>).</param>
/// <param name="MaxRetainedCommands">
/// How many commands the log keeps for lagging members. This is the only limit that may differ between members.
/// </param>
/// <param name="MaxFeedChanges">The number of changes in a transaction beyond which a range removal resets the change feed.</param>
internal sealed record TableLimits(
    int MaxTombstones = 100_000, int MaxSweepRows = 1024, int MaxRetainedCommands = 100_000, int MaxFeedChanges = TableLimits.MaxTransactionRows)
{
    public const int MaxKeyBytes = 4096;
    public const int MaxSortKeyBytes = 4 * MaxKeyBytes;
    public const int MaxValueBytes = 2 * 1024 * 1024;
    public const int MaxTransactionRows = 10_000;
    public const int MaxBatchProposals = 512; // the transactions in one Raft command
    public const long MaxTombstoneBytes = 64L * 1024 * 1024;
    public const int MaxEpochs = 1024; // the Raft terms whose revision ranges are remembered for the change feed

    /// <summary>A process must renew its lease within this time. Otherwise its ephemeral rows are hidden until it does.</summary>
    public static readonly TimeSpan LeaseDuration = TimeSpan.FromSeconds(10);

    public static TableLimits Default { get; } = new();

    public static void Validate(StoreId store, long amount, int limit, string unit, string fix)
    {
        if (amount > limit)
            throw CreateException(store, amount, limit, unit, fix);
    }

    public static TableLimitException CreateException(StoreId store, long amount, int limit, string unit, string fix, string qualifier = "") =>
        new(FormattableString.Invariant(
            $"The table {store:N} allows at most {limit:N0} {unit}, but this call needs {qualifier}{amount:N0}. Nothing was written. {fix}."));

    public static void ValidateCommandSize(StoreId store, long bytes, int limit) =>
        Validate(store, bytes, limit, "bytes in a transaction", "Use several transactions, or increase CollectionOptions.MaxCommandBytes");
}
