namespace Mosaik.Groups.Driver.Reporting;

/// <summary>Provides a token that is canceled when this node loses leadership.</summary>
internal sealed class LeadershipTokenSource
{
    private static readonly CancellationToken CanceledToken = new(canceled: true);

    private CancellationTokenSource? _current;

    /// <summary>The token for the current term as leader, or an already canceled token if this node is not the leader.</summary>
    public CancellationToken Token => Volatile.Read(ref _current)?.Token ?? CanceledToken;

    public void OnBecameLeader() => Volatile.Write(ref _current, new CancellationTokenSource());

    /// <summary>
    /// Detaches the token source for the caller to cancel, or returns null if there is none. The source has no timer, so it needs no
    /// disposal.
    /// </summary>
    public CancellationTokenSource? Detach() => Interlocked.Exchange(ref _current, null);
}
