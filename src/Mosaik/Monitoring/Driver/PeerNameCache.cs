using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Monitoring.Driver;

/// <summary>
/// Caches the display names of peers. The names appear in this node's log, and are passed to monitoring clients so that those clients can
/// still name a crashed peer. Thread-safe.
/// </summary>
internal sealed class PeerNameCache(LocalNode node)
{
    private const int Capacity = 4096;

    /// <summary>
    /// The age after which a cached name is requested again when the peer connects, because the peer may have restarted with a different
    /// name.
    /// </summary>
    private static readonly TimeSpan RefreshInterval = TimeSpan.FromMinutes(10);

    /// <summary>A request needs a separate connection, which would double the handshakes of a group's first start.</summary>
    private static readonly TimeSpan HandshakeWait = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly HashSet<PeerId> _awaitedPeers = []; // their names are needed, but the requests have not started
    private readonly Dictionary<PeerId, (string Name, TimeSpan At)> _entries = []; // At: when last requested or updated

    /// <summary>Returns a peer's name, or an empty string if it is unknown.</summary>
    public string GetName(PeerId peer)
    {
        if (peer == node.Id)
            return node.Name;
        lock (_lock)
            return _entries.TryGetValue(peer, out var entry) ? entry.Name : "";
    }

    public void Update(PeerId peer, string name)
    {
        if (name.Length == 0)
            return;
        lock (_lock)
        {
            Put(peer, name);
            _awaitedPeers.Remove(peer);
        }

        peer.SetDisplayName(name);
    }

    /// <summary>Requests a peer's name in the background, unless it was requested recently.</summary>
    /// <param name="peer">The peer.</param>
    /// <param name="mayArriveInHandshake">Whether to wait briefly first, because the handshake of a group would make the request unnecessary.</param>
    public void RequestName(PeerId peer, bool mayArriveInHandshake)
    {
        lock (_lock)
        {
            var isKnown = _entries.TryGetValue(peer, out var entry);
            if (peer == node.Id || (isKnown && node.Now - entry.At < RefreshInterval))
                return;
            Put(peer, isKnown ? entry.Name : "");
            _awaitedPeers.Add(peer);
        }

        node.StartBackgroundTask(() => FetchAsync(peer, mayArriveInHandshake));
    }

    private async Task FetchAsync(PeerId peer, bool mayArriveInHandshake)
    {
        try
        {
            if (mayArriveInHandshake)
                await new Signal(node.Links.Scheduler, node.Links.TimeProvider).WaitAsync(HandshakeWait, node.Termination).ConfigureAwait(false);
            lock (_lock)
            {
                if (!_awaitedPeers.Remove(peer))
                    return;
            }

            var client = new StatusClient(node);
            var link = await client.OpenAsync(peer, node.Termination).ConfigureAwait(false);
            await using (link.ConfigureAwait(false))
            {
                var report = await client.RequestAsync(link, new StatusRequest(StatusDepth.Name), node.Termination).ConfigureAwait(false);
                Update(report.Peer, report.Name);
            }
        }
        catch (Exception e) when (e is MosaikException or OperationCanceledException)
        {
            // The peer does not share its status or has left, so the log shows only its id.
        }
    }

    private void Put(PeerId peer, string name)
    {
        if (_entries.Count >= Capacity && !_entries.ContainsKey(peer))
            _entries.Remove(_entries.MinBy(static entry => (entry.Value.At, entry.Key)).Key);
        _entries[peer] = (name, node.Now);
    }
}
