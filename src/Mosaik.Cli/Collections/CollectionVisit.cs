using Mosaik.Discovery;
using Mosaik.Hosting.Settings;
using Mosaik.Quic;

namespace Mosaik.Cli.Collections;

/// <summary>A command's stay in a collection: finds the members, and writes what it sees.</summary>
internal sealed class CollectionVisit(Node node, string title, TextCollection collection)
{
    /// <summary>
    /// Waits until this node has the state. Whoever only visits does so where somebody is: a value that is written to nobody
    /// would be gone with this process.
    /// </summary>
    public async Task ArriveAsync(bool isMember, TimeSpan wait, CancellationToken cancellation)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(wait);
        var isFound = false;
        try
        {
            if (!isMember)
            {
                await foreach (var update in node.Network.Discovery.WatchCatalogAsync(limit.Token).ConfigureAwait(false))
                {
                    if (update.Catalog.Peers.Any(IsMember))
                        break;
                }
            }

            isFound = true;
            await collection.Reader.When.Online().WaitAsync(limit.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            if (!isFound && node.Settings.BootstrapPeers.Count > 0 && node.Network.Discovery.Catalog.PeersCount == 0)
                throw await PeerInquiry.NobodyFoundAsync(node, wait, cancellation).ConfigureAwait(false);
            throw new ToolException(isFound
                ? $"the {title} has no leader, or its data did not arrive within {DurationText.Of(wait)}; "
                    + "run 'mosaik status' to see why, or increase --wait"
                : $"no member of the {title} was found within {DurationText.Of(wait)}; check --peer, "
                    + "and that the types and options (--key, --value, --safety, …) match those of the members. "
                    + "To create the collection, run 'watch --member'");
        }
    }

    /// <summary>Writes everything.</summary>
    public void Dump()
    {
        foreach (var row in collection.Rows)
            Console.WriteLine(TextOf(row));
    }

    /// <summary>Writes one item; fails when it is not there.</summary>
    public int Show(string key)
    {
        if (collection.Find(key) is not { } row)
            throw new ToolException(key.Length > 0 ? $"the {title} does "
                + $"not contain '{key}'" : $"the {title} has no value");
        var value = row.Parts[^1].Text;
        Console.WriteLine(node.Json ? TextOf(row) : Console.IsOutputRedirected ? value : ForeignText.Of(value));
        return ExitCode.Success;
    }

    /// <summary>Writes everything, then every change, until the command is ended.</summary>
    public async Task WatchAsync(CancellationToken cancellation)
    {
        await foreach (var change in collection.WatchAsync(cancellation).ConfigureAwait(false))
        {
            var sign = change.Kind switch { "added" => '+', "changed" => '*', _ => '-' };
            Console.WriteLine(node.Json ? TextOf(change.Row, change.Kind) : $"{sign} {TextOf(change.Row)}");
        }
    }

    private bool IsMember(PeerInfo peer) => peer.Groups.Contains(collection.Reader.GroupId);

    private string TextOf(TextRow row, string? change = null)
    {
        if (!node.Json)
            return string.Join('\t', row.Parts.Select(static part => ForeignText.LineOf(part.Text)));
        (string, object?)[] members = [("change", change), .. row.Parts.Select(static part => (part.Name, (object?)part.Text))];
        return JsonLine.Of(members);
    }
}
