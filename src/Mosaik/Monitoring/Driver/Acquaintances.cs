using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Driver;

/// <summary>What other nodes are called: for the log of this one, and for watchers, who cannot ask a node that has died. Thread-safe.</summary>
internal sealed class Acquaintances(LocalNode node)
{
    private const int Capacity = 4096;

    /// <summary>A new connection after so long may be one of another process.</summary>
    private static readonly TimeSpan AskAgainAfter = TimeSpan.FromMinutes(10);

    private readonly Lock _lock = new();
    private readonly Dictionary<PeerId, (string Name, TimeSpan At)> _known = [];

    /// <summary>Empty = not known.</summary>
    public string NameOf(PeerId peer)
    {
        if (peer == node.Id)
            return node.Name;
        lock (_lock)
            return _known.TryGetValue(peer, out var known) ? known.Name : "";
    }

    /// <summary>A node has answered.</summary>
    public void Learn(NodeFigures figures)
    {
        if (figures.Name.Length == 0)
            return;
        lock (_lock)
            Put(figures.Peer, figures.Name);
        figures.Peer.Call(figures.Name);
    }

    /// <summary>Asks a peer for its name beside everything else, unless it was asked lately.</summary>
    public void Meet(PeerId peer)
    {
        lock (_lock)
        {
            var isKnown = _known.TryGetValue(peer, out var known);
            if (peer == node.Id || (isKnown && node.Now - known.At < AskAgainAfter))
                return;
            Put(peer, isKnown ? known.Name : "");
        }

        node.Own(() => AskAsync(peer));
    }

    private async Task AskAsync(PeerId peer)
    {
        try
        {
            var client = new FiguresClient(node);
            var link = await client.OpenAsync(peer, node.Termination).ConfigureAwait(false);
            await using (link.ConfigureAwait(false))
                Learn(await client.AskAsync(link, new Question(QuestionDepth.Name), node.Termination).ConfigureAwait(false));
        }
        catch (Exception e) when (e is MosaikException or OperationCanceledException)
        {
            // It tells no figures, or has gone: the log has its id alone.
        }
    }

    private void Put(PeerId peer, string name)
    {
        if (_known.Count >= Capacity && !_known.ContainsKey(peer))
            _known.Remove(_known.MinBy(static known => (known.Value.At, known.Key)).Key);
        _known[peer] = (name, node.Now);
    }
}
