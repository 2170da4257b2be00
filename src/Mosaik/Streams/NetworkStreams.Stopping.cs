using Mosaik.Primitives;
using Mosaik.Streams.Driver;
using Mosaik.Streams.Driver.Sharing;

namespace Mosaik.Streams;

/// <content>Finishes the accepted messages before the node closes its links (docs/protocol/streams.md#stopping-with-shared-subscriptions).</content>
public sealed partial class NetworkStreams
{
    /// <summary>Handlers write further messages, so a stop waits several times. A writer that never stops must not keep the node running.</summary>
    private const int MaxFinishingRounds = 4;

    /// <summary>Whether the node has a member, or a producer with a shared subscription.</summary>
    internal bool HasSharing => GetMembers().Length > 0 || GetDrainingProducers().Exists(static producer => producer.SharedSubscriptions.Count > 0);

    /// <summary>Returns whether this node produces a stream in any format, or still drains it.</summary>
    internal bool Produces(StreamId stream) =>
        GetDrainingProducers().Exists(producer => producer.StreamId == stream || FormatMismatch.DifferOnlyInFormat(producer.StreamId, stream));

    /// <inheritdoc cref="ProducerDriver.FinishSharedAsync"/>
    internal async Task<bool> FinishSharedAsync(FinishingWait wait, CancellationToken cancellationToken) =>
        (await Task.WhenAll(GetDrainingProducers().Select(producer => producer.FinishSharedAsync(wait, cancellationToken))).ConfigureAwait(false)).Contains(true);

    /// <summary>Stops the members. Those of this node's own streams work until their producers have nothing left, or until the token is canceled.</summary>
    internal async ValueTask StopMembersAsync(FinishingWait wait, CancellationToken cancellationToken)
    {
        await Task.WhenAll(GetMembers().Where(member => !Produces(member.Stream)).Select(static member => member.LeaveAsync())).ConfigureAwait(false);
        var round = 0;
        while (round < MaxFinishingRounds && await FinishSharedAsync(wait, cancellationToken).ConfigureAwait(false))
            round++;
        if (round == MaxFinishingRounds)
        {
            _ = CloseProducersAsync(static producer => producer.SharedSubscriptions.Any(static state => state.UnfinishedCount > 0)); // StopAsync awaits them
            await FinishSharedAsync(wait, cancellationToken).ConfigureAwait(false);
        }

        await Task.WhenAll(GetMembers().Select(static member => member.LeaveAsync())).ConfigureAwait(false);
    }

    /// <summary>Closes some producers, and completes when they have drained.</summary>
    internal Task CloseProducersAsync(Func<ProducerDriver, bool> isSelected)
    {
        lock (_lock)
        {
            foreach (var driver in _producers.Values.Where(isSelected).ToList())
                RemoveAndCloseProducer(driver);
            return Task.WhenAll(_closing.Where(item => isSelected(item.Driver)).Select(static item => item.Closed));
        }
    }

    private List<ProducerDriver> GetDrainingProducers()
    {
        lock (_lock)
            return [.. _producers.Values, .. _closing.Where(static item => !item.Closed.IsCompleted).Select(static item => item.Driver)];
    }
}
