namespace Mosaik.Bench.Contracts.Consensus;

/// <summary>
/// The Raft timing that all compared systems use, so that only their code differs. Election timeouts range from 300 to 600 ms.
/// </summary>
public static class ElectionTimes
{
    public static readonly TimeSpan MinTimeout = TimeSpan.FromMilliseconds(300);

    public static readonly TimeSpan MaxTimeout = TimeSpan.FromMilliseconds(600);

    public static readonly TimeSpan Heartbeat = TimeSpan.FromMilliseconds(50);
}
