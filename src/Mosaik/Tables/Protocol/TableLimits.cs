namespace Mosaik.Tables.Protocol;

/// <summary>The bounds of a table. They decide what a command does, so all members and releases must agree on them.</summary>
/// <param name="Tombstones">How many removals the change feed remembers. Tests use a small number.</param>
/// <param name="SweepRows">How many rows one command expires, suspends or restores.</param>
/// <param name="RetainedCommands">How many commands the log keeps for lagging members. This bound alone may differ between members.</param>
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
