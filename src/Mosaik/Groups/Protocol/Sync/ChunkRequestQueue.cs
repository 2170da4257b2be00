using System.Diagnostics.CodeAnalysis;
using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>
/// Queues requests for snapshot chunks, and serves one request per step (event loop iteration). A member that sends many requests at a
/// time therefore cannot stall the Raft group. A requester is identified by its connection (<see cref="BondView"/>).
/// </summary>
internal sealed class ChunkRequestQueue<T>(ISyncHost host)
{
    /// <summary>
    /// The maximum number of queued requests per member. Further requests are ignored, but a correct member never has this many in
    /// flight.
    /// </summary>
    private const int MaxRequestsPerMember = 64;

    private readonly List<(BondView Requester, T Request)> _requests = [];
    private bool _hasServedInStep;

    /// <summary>When the next step must run: immediately if a request is queued.</summary>
    public TimeSpan NextDeadline => _requests.Count > 0 ? host.Now : TimeSpan.MaxValue;

    /// <summary>Returns true if a request can be served immediately, and queues it otherwise.</summary>
    public bool AdmitOrEnqueue(BondView requester, T request)
    {
        if (!_hasServedInStep)
        {
            _hasServedInStep = true;
            return true;
        }

        if (_requests.Count(w => w.Requester == requester) < MaxRequestsPerMember)
            _requests.Add((requester, request));
        return false;
    }

    /// <summary>Called at the start of each step. Dequeues the next request to serve, if there is one.</summary>
    public bool TryDequeue([MaybeNullWhen(false)] out BondView requester, [MaybeNullWhen(false)] out T request)
    {
        _hasServedInStep = _requests.Count > 0;
        (requester, request) = _hasServedInStep ? _requests[0] : default;
        if (_hasServedInStep)
            _requests.RemoveAt(0);
        return _hasServedInStep;
    }

    public void RemoveRequests(BondView requester) => _requests.RemoveAll(w => w.Requester == requester);
}
