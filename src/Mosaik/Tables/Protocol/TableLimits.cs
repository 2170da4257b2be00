namespace Mosaik.Tables.Protocol;

/// <summary>
/// The limits of a table. They affect the results of commands, so they must be the same on all members and in all Mosaik versions.
/// </summary>
/// <param name="Tombstones">The maximum number of tombstones kept for the change feed. Tests use a small number.</param>
/// <param name="SweepRows">The maximum number of rows that one command expires, suspends or restores.</param>
/// <param name="RetainedCommands">
/// How many commands the log keeps for lagging members. This is the only limit that may differ between members.
/// </param>
internal sealed record TableLimits(int Tombstones = 100_000, int SweepRows = 1024, int RetainedCommands = 100_000)
{
    public const int KeyBytes = 4096;
    public const int SortKeyBytes = 4 * KeyBytes;
    public const int ValueBytes = 2 * 1024 * 1024;
    public const int TransactionRows = 10_000;
    public const int BatchProposals = 512;
    public const long TombstoneBytes = 64L * 1024 * 1024;
    public const int Epochs = 1024;

    public static readonly TimeSpan Lease = TimeSpan.FromSeconds(10);

    public static TableLimits Default { get; } = new();
}
