using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Networking;
using Mosaik.Primitives;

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

    private readonly Lock _lock = new();
    private readonly Dictionary<PeerId, (string Name, TimeSpan At)> _entries = []; // At: when last requested or updated

    /// <summary>Returns a peer's name, or an empty string if it is unknown.</summary>
    public string GetName(PeerId peer)
    {
        if (peer == node.Id)
            return node.Name;
        lock (_lock)
            return _entries.TryGetValue(peer, out var entry) ? entry.Name : "";
    }

    public void Update(NodeFigures report)
    {
        if (report.Name.Length == 0)
            return;
        lock (_lock)
            Put(report.Peer, report.Name);
        report.Peer.SetDisplayName(report.Name);
    }

    /// <summary>Requests a peer's name in the background, unless it was requested recently.</summary>
    public void RequestName(PeerId peer)
    {
        lock (_lock)
        {
            var isKnown = _entries.TryGetValue(peer, out var entry);
            if (peer == node.Id || (isKnown && node.Now - entry.At < RefreshInterval))
                return;
            Put(peer, isKnown ? entry.Name : "");
        }

        node.StartBackgroundTask(() => FetchAsync(peer));
    }

    private async Task FetchAsync(PeerId peer)
    {
        try
        {
            var client = new StatusClient(node);
            var link = await client.OpenAsync(peer, node.Termination).ConfigureAwait(false);
            await using (link.ConfigureAwait(false))
                Update(await client.RequestAsync(link, new StatusRequest(StatusDepth.Name), node.Termination).ConfigureAwait(false));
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
