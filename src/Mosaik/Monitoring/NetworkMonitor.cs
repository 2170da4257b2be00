using System.Runtime.CompilerServices;
using Mosaik.Monitoring.Driver;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Monitoring;

/// <summary>
/// Reads status reports from this node and its peers. Get it from <c>network.Monitor</c>. This class is thread-safe.
/// </summary>
/// <remarks>
/// A node builds its report from existing counters, and responds only to nodes in the same network. A node does not respond if
/// <see cref="NetworkOptions.SharesStatus"/> is false, or if it runs Rust mosaik.
/// </remarks>
public sealed class NetworkMonitor
{
    private readonly StatusSource _source;
    private readonly StatusClient _client;

    internal NetworkMonitor(LocalNode node, StatusSource source, Func<WatchSettings, Watcher> createWatcher)
    {
        (_source, _client, CreateWatcher) = (source, new StatusClient(node), createWatcher);
        SharedWatcher = new SharedWatcher(node, createWatcher);
    }

    /// <summary>Gets the current status report of this node.</summary>
    public NodeFigures Here => _source.Read();

    /// <summary>Creates a watcher, which continuously monitors the whole network. The caller must dispose the watcher.</summary>
    internal Func<WatchSettings, Watcher> CreateWatcher { get; }

    /// <summary>The watcher that an application's dashboards and health checks share.</summary>
    internal SharedWatcher SharedWatcher { get; }

    /// <summary>Requests one status report from another node.</summary>
    /// <param name="peer">
    /// The node's address, or only its <see cref="PeerId"/>, in which case the address is looked up.
    /// </param>
    /// <param name="cancellationToken">A token that cancels the request.</param>
    /// <returns>The node's status report.</returns>
    /// <exception cref="LinkException">The node is unreachable or does not share status reports.</exception>
    /// <exception cref="MosaikTimeoutException">The node did not answer within 5 seconds.</exception>
    /// <exception cref="NetworkClosedException">This node is stopping.</exception>
    public async ValueTask<NodeFigures> AskAsync(EndpointAddress peer, CancellationToken cancellationToken = default)
    {
        await foreach (var report in WatchAsync(peer, TimeSpan.Zero, cancellationToken).ConfigureAwait(false))
            return report;
        throw new NetworkClosedException(); // unreachable: WatchAsync yields a report or throws
    }

    /// <summary>
    /// Asks all members of a group, concurrently, which other members they are connected to. This node does not have to
    /// be a member.
    /// </summary>
    /// <param name="group">The id of the group.</param>
    /// <param name="cancellationToken">A token that cancels the requests.</param>
    /// <returns>
    /// A dictionary, sorted by id, from each member to the members that it has a bond (connection) with. Members that
    /// do not answer or do not share status reports are omitted.
    /// </returns>
    /// <exception cref="NetworkClosedException">This node is stopping.</exception>
    public async Task<IReadOnlyDictionary<PeerId, IReadOnlyList<PeerId>>> BondsAsync(
        GroupId group, CancellationToken cancellationToken = default)
    {
        var reports = await Task.WhenAll(_source.GetMembers(group).Select(TryRequestAsync)).ConfigureAwait(false);
        var mesh = new SortedDictionary<PeerId, IReadOnlyList<PeerId>>();
        foreach (var report in reports.Append(Here))
        {
            if (report is not null && report.Bonds.TryGetValue(group, out var bonds))
                mesh[report.Peer] = bonds;
        }

        return mesh;

        async Task<NodeFigures?> TryRequestAsync(PeerId member)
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

    /// <summary>
    /// Polls another node for status reports. Intervals below 30 seconds reuse one connection; longer intervals open a
    /// new connection for each request.
    /// </summary>
    /// <param name="peer">
    /// The node's address, or only its <see cref="PeerId"/>, in which case the address is looked up.
    /// </param>
    /// <param name="interval">
    /// The delay between a response and the next request. A node answers at most ten times per second.
    /// </param>
    /// <param name="cancellationToken">A token that stops the polling.</param>
    /// <returns>A sequence of status reports that continues until it is canceled or a request fails.</returns>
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
                yield return await _client.RequestAsync(link, default, cancellationToken).ConfigureAwait(false);
                while (interval < StatusClient.MaxIdleTime)
                {
                    await _client.DelayAsync(interval, cancellationToken).ConfigureAwait(false);
                    yield return await _client.RequestAsync(link, default, cancellationToken).ConfigureAwait(false);
                }
            }

            await _client.DelayAsync(interval, cancellationToken).ConfigureAwait(false);
        }
    }
}
