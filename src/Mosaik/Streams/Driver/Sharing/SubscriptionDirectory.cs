using Mosaik.Discovery;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol.Sharing;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver.Sharing;

/// <summary>Publishes the list of <see cref="SubscriptionDirectoryCore"/> in this node's peer entry, and reads the lists for new producers. Thread-safe.</summary>
internal sealed class SubscriptionDirectory(StreamContext context)
{
    private readonly Lock _lock = new();
    private readonly SubscriptionDirectoryCore _core = new();
    private readonly List<(IMemberDriver Member, ListedSubscription Subscription)> _own = [];
    private readonly Signal _changed = new(context.Scheduler, context.TimeProvider);
    private volatile bool _isStopped;

    /// <summary>Lists a member, which must be willing to connect to every producer of its stream.</summary>
    public void Add(IMemberDriver member, StreamId stream)
    {
        lock (_lock)
            _own.Add((member, new(ListedSubscription.Hash(stream), member.Name)));
        _changed.Set();
    }

    public void Remove(IMemberDriver member)
    {
        lock (_lock)
            _own.RemoveAll(item => item.Member == member);
        _changed.Set();
    }

    /// <summary>Returns the names of a stream's subscriptions that this node or a trusted peer lists.</summary>
    public List<string> Find(StreamId stream, Func<PeerInfo, bool> isTrusted)
    {
        var hash = ListedSubscription.Hash(stream);
        var names =
            from peer in context.Discovery.Catalog.Peers.Append(new PeerInfo(context.Discovery.Driver.Local.Entry, TimeSpan.Zero))
            let listed = Read(peer.Entry).FindAll(item => item.Subscription.Stream == hash)
            where listed.Count > 0 && isTrusted(peer)
            from item in listed
            select item.Subscription.Name;
        return [.. names.Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal)];
    }

    /// <summary>Keeps the list current until the node stops.</summary>
    public async Task RunAsync()
    {
        var publishing = context.Scheduler.Start(PublishAsync);
        try
        {
            await foreach (var update in context.Discovery.WatchCatalogAsync(context.StoppingToken).ConfigureAwait(false))
            {
                if (HasItems() || update.Added.Concat(update.Updated).Any(id => update.Catalog.GetKnown(id) is { } peer && Read(peer.Entry).Count > 0))
                    _changed.Set();
            }
        }
        catch (Exception error) when (error is OperationCanceledException or NetworkClosedException)
        {
            // The node has stopped.
        }

        _isStopped = true;
        _changed.Set();
        await publishing.ConfigureAwait(false);
    }

    private static List<(ListedSubscription Subscription, bool IsMember)> Read(PeerEntry entry) =>
        entry.TicketsOf(Descriptions.SubscriptionsClass).FirstOrDefault() is { } list ? SubscriptionDirectoryCore.Decode(list.Data.Span) : [];

    private bool HasItems()
    {
        lock (_lock)
            return !_core.IsEmpty;
    }

    private async Task PublishAsync()
    {
        byte[] published = [];
        TimeSpan? expiry = null;
        while (true)
        {
            await _changed.WaitAsync(context.GetTimeUntil(expiry)).ConfigureAwait(false);
            if (_isStopped || context.IsStopping)
                return;
            var others = context.Discovery.Catalog.Peers.SelectMany(static peer => Read(peer.Entry)).Where(static item => item.IsMember).ToList();
            byte[] list;
            lock (_lock)
            {
                list = _core.Update(_own.ConvertAll(static item => item.Subscription), others.Select(static item => item.Subscription), context.Now);
                expiry = _core.NextExpiry;
            }

            if (!list.AsSpan().SequenceEqual(published))
                Publish(published = list);
        }
    }

    private void Publish(byte[] list)
    {
        try
        {
            context.Discovery.RemoveTicketsOf(Descriptions.SubscriptionsClass); // an outdated list must not remain if the new one does not fit
            if (list.Length > 0)
                context.Discovery.ReplaceTicket(new Ticket(Descriptions.SubscriptionsClass, list));
        }
        catch (EntryLimitException error)
        {
            StreamsLog.ConsumersNotAdvertised(context.Logger, error);
        }
        catch (NetworkClosedException)
        {
            // The node has begun to leave, which withdraws its whole entry.
        }
    }
}
