using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Networking.Driver;

/// <summary>
/// Limits the total memory used by one protocol's large inbound frames. To read more than <see cref="PermitThreshold"/> bytes of a frame,
/// the receiver needs a permit for the frame's full declared length. A peer may always hold one permit, and may hold more if their total
/// fits in the per-peer share.
/// </summary>
/// <remarks>
/// Permits are granted in FIFO order, except that a request is skipped while its peer has used up its share. Waiting for a permit pauses
/// the read, which applies backpressure to the peer.
/// </remarks>
internal sealed class FrameBudget(long capacity, TaskScheduler scheduler, long perPeerShare = 0)
{
    /// <summary>The number of bytes of a frame that may be read without a permit.</summary>
    internal const int PermitThreshold = 1024 * 1024;

    private readonly Lock _lock = new();
    private readonly Dictionary<PeerId, long> _grantedBytesByPeer = [];
    private readonly LinkedList<Request> _requests = [];
    private long _availableBytes = capacity;

    public long Capacity { get; } = capacity;

    /// <summary>The number of bytes not currently granted.</summary>
    public long AvailableBytes
    {
        get
        {
            lock (_lock)
                return _availableBytes;
        }
    }

    public async ValueTask<Permit> AcquireAsync(PeerId peer, long frameLength, CancellationToken cancellationToken)
    {
        // A request above the capacity gets the whole budget. The protocols' frame limits are lower anyway.
        var request = new Request(peer, Math.Min(frameLength, Capacity), new Completion(scheduler));
        LinkedListNode<Request> node;
        lock (_lock)
        {
            node = _requests.AddLast(request);
            GrantPendingRequests();
        }

        try
        {
            await request.Granted.WaitAsync(cancellationToken).ConfigureAwait(false);
            return new Permit(() => Release(request));
        }
        catch (OperationCanceledException)
        {
            lock (_lock)
            {
                if (node.List is not null)
                {
                    _requests.Remove(node);
                    GrantPendingRequests(); // the cancelled request may have been blocking the queue
                }
                else
                {
                    Release(request); // granted concurrently with the cancellation
                }
            }

            throw;
        }
    }

    private void Release(Request request)
    {
        lock (_lock)
        {
            _availableBytes += request.Bytes;
            _grantedBytesByPeer[request.Peer] -= request.Bytes;
            if (_grantedBytesByPeer[request.Peer] == 0)
                _grantedBytesByPeer.Remove(request.Peer);
            GrantPendingRequests();
        }
    }

    private void GrantPendingRequests()
    {
        var node = _requests.First;
        while (node is not null)
        {
            var (request, next) = (node.Value, node.Next);
            if (!_grantedBytesByPeer.TryGetValue(request.Peer, out var grantedBytes) || grantedBytes + request.Bytes <= perPeerShare)
            {
                if (request.Bytes > _availableBytes)
                    return; // later requests must not overtake a request that is waiting for memory
                _availableBytes -= request.Bytes;
                _grantedBytesByPeer[request.Peer] = grantedBytes + request.Bytes;
                _requests.Remove(node);
                request.Granted.TrySetResult();
            }

            node = next;
        }
    }

    /// <summary>A memory reservation for one large frame. Disposing it releases the reservation.</summary>
    internal sealed class Permit(Action release) : IDisposable
    {
        private Action? _release = release;

        public void Dispose() => Interlocked.Exchange(ref _release, null)?.Invoke();
    }

    private sealed record Request(PeerId Peer, long Bytes, Completion Granted);
}
