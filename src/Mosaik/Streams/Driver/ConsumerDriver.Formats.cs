using Mosaik.Discovery;
using Mosaik.Discovery.Driver;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;

namespace Mosaik.Streams.Driver;

/// <content>
/// Handles producers that advertise the stream in the other built-in format, and therefore under another id. A consumer without a format
/// subscribes under that id, with that format's codec, unless the stream may be republished. Otherwise the mismatch is reported on both nodes.
/// </content>
internal sealed partial class ConsumerDriver<T>
{
    private readonly HashSet<PeerId> _mismatchedProducers = [];
    private bool _hasAdopted, _hasReportedBothFormats, _hasReportedEcho, _hasSeenOwnFormat;
    private volatile bool _isRepublished, _hasConsumerOfOtherFormat;

    private StreamId? AdoptableId => Options.OtherCodec is null ? null : Options.Mismatch?.Id;

    /// <summary>
    /// Returns the stream id to request from a producer. This is <see cref="StreamId"/>, unless the producer advertises only the stream's
    /// alias, which is the id that Rust nodes derive from the message type, or only a format that this consumer adopts.
    /// </summary>
    public StreamId GetRequestedStreamId(PeerEntry producer)
    {
        if (producer.HasStream(StreamId))
            return StreamId;
        if (_alias is { } alias && producer.HasStream(alias))
            return alias;
        return AdoptableId is { } id && producer.HasStream(id) && !_isRepublished && FindAdoptedCodec(id) is not null ? id : StreamId;
    }

    /// <summary>Returns the codec for a requested stream id, or null if that id has the consumer's own format.</summary>
    public IDatumCodec<T>? FindAdoptedCodec(StreamId requestedId) => requestedId == AdoptableId ? Options.OtherCodec?.Value : null;

    public void OnOtherConsumer(StreamId stream)
    {
        if (!Context.IsFormatChosen || stream != AdoptableId)
            return;
        _hasConsumerOfOtherFormat = true;
        _signal.Set();
    }

    private bool HasUnreadableFormat(PeerEntry producer) =>
        AdoptableId is { } id && producer.HasStream(id) && !producer.HasStream(GetRequestedStreamId(producer));

    /// <summary>Reports a producer that uses a different format. Each producer is reported only once while it advertises the stream.</summary>
    private void ReportMismatch(StreamPeerDelta delta, FormatMismatch mismatch, FormatGuard guard)
    {
        if (delta.Kind == StreamPeerDeltaKind.Removed)
            _mismatchedProducers.Remove(delta.PeerId);
        if (delta.Kind == StreamPeerDeltaKind.OwnEntryChanged || delta.Entry is not { } entry)
            return;
        var alsoOffersLocalFormat = entry.HasStream(StreamId);
        if (alsoOffersLocalFormat || !_mismatchedProducers.Add(delta.PeerId))
            return;
        var isAdopted = entry.HasStream(GetRequestedStreamId(entry));
        guard.Activate(isAdopted);
        _hasAdopted |= isAdopted;
        if (isAdopted)
            return;
        StreamsLog.FormatMismatchDetected(Context.Logger, Name, delta.PeerId, mismatch.ProducerFormat, mismatch.ConsumerFormat);
        ReportLoss(delta.PeerId, DatumLossCause.Undecodable,
            $"The producer uses the format {mismatch.ProducerFormat}, and this consumer uses {mismatch.ConsumerFormat}.");
        if (Options.ReceiveHooks is null) // both sides of a broadcast are consumers
            Context.Discovery.Driver.StartBackgroundTask(() => NotifyProducerAsync(entry));
    }

    // A node is a gateway if it produces the stream in the other format, and a peer has produced it in the consumer's own format. Two gateways
    // that adopted each other's format would pass each message back and forth forever. If the node has chosen its format, either sign is
    // enough, because a consumer behind a gateway would receive each message twice.
    private void UpdateRepublishing(FormatGuard? guard, PeerUpdateSubscription rttFeed)
    {
        if (AdoptableId is not { } id || (Options.IncludeOwnNode && !Context.IsFormatChosen))
            return;
        var producesOtherFormat = !Options.IncludeOwnNode && Context.Discovery.Driver.Local.Entry.HasStream(id);
        _hasSeenOwnFormat = _hasSeenOwnFormat || ((producesOtherFormat || Context.IsFormatChosen) && HasProducerWithOwnFormat());
        if ((Context.IsFormatChosen ? producesOtherFormat || _hasSeenOwnFormat || _hasConsumerOfOtherFormat : producesOtherFormat && _hasSeenOwnFormat) == _isRepublished)
            return;
        _isRepublished = !_isRepublished;
        _mismatchedProducers.Clear();
        EvaluateLocalNode(rttFeed);
        foreach (var peer in Context.Discovery.Catalog.PeersOf(id).Where(peer => peer.Id != Context.LocalId && !peer.Entry.HasStream(StreamId)))
        {
            var delta = new StreamPeerDelta(StreamPeerDeltaKind.AddedOrUpdated, peer.Id, peer.Entry, ContentChanged: false, Restarted: false);
            ApplyDelta(delta, rttFeed);
            ReportMismatch(delta, Options.Mismatch!, guard!); // an adoptable id implies both
        }
    }

    private bool HasProducerWithOwnFormat() => HasPeerWithOwnFormat() || (Options.IncludeOwnNode && Context.Discovery.Driver.Local.Entry.HasStream(StreamId));

    private bool HasPeerWithOwnFormat() => Context.Discovery.Catalog.PeersOf(StreamId).Any(peer => peer.Id != Context.LocalId);

    // Producers with both formats are either in a rolling update, or one of them republishes the messages of the other.
    private void ReportBothFormats()
    {
        if (!_hasAdopted || _isRepublished || _hasReportedBothFormats || _mismatchedProducers.Count == 0)
            return;

        // Until their source is online, two gateways look like the members of a chat.
        if (!_hasReportedEcho && !Options.IncludeOwnNode && AdoptableId is { } id && Context.Discovery.Driver.Local.Entry.HasStream(id))
        {
            _hasReportedEcho = true;
            StreamsLog.AdoptedFormatIsProduced(Context.Logger, Name);
        }

        _hasReportedBothFormats = HasPeerWithOwnFormat();
        if (_hasReportedBothFormats)
            StreamsLog.BothFormatsReceived(Context.Logger, Name);
    }

    // Consumers are not advertised, so the producer learns about the mismatch from a subscription under this consumer's id, which it refuses.
    private async Task NotifyProducerAsync(PeerEntry producer)
    {
        using var deadline = new Deadline(
            Context.TimeProvider, Context.Options.ConnectTimeout, "Connecting", producer.Id, cancellationToken: Context.StoppingToken);
        try
        {
            await Context.Discovery.SyncIgnoringClockSkewAsync(producer.Id, deadline.Token).ConfigureAwait(false); // it ignores unknown peers
            var link = await Context.OpenLinkAsync(producer.Address, deadline.Token).ConfigureAwait(false);
            await using (link.ConfigureAwait(false))
            {
                await link.SendRawAsync(new StreamHandshake(Context.NetworkId, StreamId).Encode([]), deadline.Token).ConfigureAwait(false);
                await link.ReceiveAsync(deadline).ConfigureAwait(false); // throws the refusal
            }
        }
        catch (Exception error) when (error is MosaikException or OperationCanceledException)
        {
            StreamsLog.FormatMismatchSent(Context.Logger, Name, producer.Id, error.Message);
        }
    }
}
