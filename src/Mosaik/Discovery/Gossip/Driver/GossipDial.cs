using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Driver;

/// <summary>An outbound connection attempt, which is queued, running or canceled.</summary>
internal sealed class GossipDial(PeerId peer) : IDisposable
{
    private readonly CancellationTokenSource _cancellation = new();

    public PeerId Peer { get; } = peer;

    public bool IsCancelled => _cancellation.IsCancellationRequested;

    public CancellationToken Token => _cancellation.Token;

    public void Cancel() => _cancellation.Cancel();

    public void Dispose() => _cancellation.Dispose();
}
