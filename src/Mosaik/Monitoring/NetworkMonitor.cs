using System.Runtime.CompilerServices;
using Mosaik.Monitoring.Driver;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Monitoring;

/// <summary>What the nodes of a network do: <c>network.Monitor</c>. Thread-safe.</summary>
/// <remarks>
/// A node answers from counters that it keeps anyway, and to members of its network only. It does not where
/// <see cref="NetworkOptions.SharesFigures"/> is false; nor do Rust nodes and old versions.
/// </remarks>
public sealed class NetworkMonitor
{
    private readonly FiguresSource _source;
    private readonly FiguresClient _client;

    internal NetworkMonitor(LocalNode node, FiguresSource source, Func<WatchSettings, Watcher> watch)
    {
        (_source, _client, Watch) = (source, new FiguresClient(node), watch);
        Shared = new SharedWatcher(node, watch);
    }

    /// <summary>The figures of this node.</summary>
    public NodeFigures Here => _source.Read();

    /// <summary>Begins to watch the whole network; the caller disposes the watcher.</summary>
    internal Func<WatchSettings, Watcher> Watch { get; }

    /// <summary>The watcher of an application, for its pages and health checks.</summary>
    internal SharedWatcher Shared { get; }

    /// <summary>Asks another node once.</summary>
    /// <param name="peer">The node; a bare <see cref="PeerId"/> is looked up.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <returns>Its figures.</returns>
    /// <exception cref="LinkException">It cannot be reached, or does not tell them.</exception>
    /// <exception cref="MosaikTimeoutException">No answer within 5 s.</exception>
    /// <exception cref="NetworkClosedException">This node is stopping.</exception>
    public async ValueTask<NodeFigures> AskAsync(EndpointAddress peer, CancellationToken cancellationToken = default)
    {
        await foreach (var figures in WatchAsync(peer, TimeSpan.Zero, cancellationToken).ConfigureAwait(false))
            return figures;
        throw new NetworkClosedException(); // figures come until somebody ends it, and nobody did
    }

    /// <summary>Who is bonded with whom in a group: asks all of its members at once. This node need not be one.</summary>
    /// <param name="group">The group.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <returns>For each member, ascending, those that it has a bond with. Members that do not answer or do not tell are left out.</returns>
    /// <exception cref="NetworkClosedException">This node is stopping.</exception>
    public async Task<IReadOnlyDictionary<PeerId, IReadOnlyList<PeerId>>> BondsAsync(
        GroupId group, CancellationToken cancellationToken = default)
    {
        var answers = await Task.WhenAll(_source.MembersOf(group).Select(TryAskAsync)).ConfigureAwait(false);
        var mesh = new SortedDictionary<PeerId, IReadOnlyList<PeerId>>();
        foreach (var figures in answers.Append(Here))
        {
            if (figures is not null && figures.Bonds.TryGetValue(group, out var bonds))
                mesh[figures.Peer] = bonds;
        }

        return mesh;

        async Task<NodeFigures?> TryAskAsync(PeerId member)
        {
            try
            {
                return await AskAsync(member, cancellationToken).ConfigureAwait(false);
            }
            catch (Exception e) when (e is LinkException or MosaikTimeoutException)
            {
                return null;
            }
        }
    }

    /// <summary>Asks another node again and again: over one connection, or, from 30 s on, over a new one each time.</summary>
    /// <param name="peer">The node; a bare <see cref="PeerId"/> is looked up.</param>
    /// <param name="interval">The time between an answer and the next question. A node answers at most ten times a second.</param>
    /// <param name="cancellationToken">Ends the enumeration.</param>
    /// <returns>The figures; the enumeration does not end by itself.</returns>
    /// <inheritdoc cref="AskAsync" path="/exception"/>
    public async IAsyncEnumerable<NodeFigures> WatchAsync(
        EndpointAddress peer, TimeSpan interval, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(peer);
        ArgumentOutOfRangeException.ThrowIfLessThan(interval, TimeSpan.Zero);
        while (true)
        {
            var link = await _client.OpenAsync(peer, cancellationToken).ConfigureAwait(false);
            await using (link.ConfigureAwait(false))
            {
                yield return await _client.AskAsync(link, default, cancellationToken).ConfigureAwait(false);
                while (interval < FiguresClient.LongestSilence)
                {
                    await _client.PauseAsync(interval, cancellationToken).ConfigureAwait(false);
                    yield return await _client.AskAsync(link, default, cancellationToken).ConfigureAwait(false);
                }
            }

            await _client.PauseAsync(interval, cancellationToken).ConfigureAwait(false);
        }
    }
}
