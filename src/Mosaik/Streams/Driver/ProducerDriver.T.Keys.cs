using Mosaik.Discovery;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;
using Mosaik.Streams.Protocol.Sharing;

namespace Mosaik.Streams.Driver;

/// <content>Ensures that keys which are equal for a member have one hash (docs/protocol/streams.md#keys).</content>
internal sealed partial class ProducerDriver<T>
{
    public override Task ServeMemberAsync(Link link, PeerInfo peer, StreamId requestedStreamId, SharingRequest request, ConsumerHints hints)
    {
        if (request.Key is { } key && hints.KeyLayout is { } theirs && KeySelector<T>.TryCreate(key)?.Layout is { } ours && !KeyLayouts.HaveSameHashes(ours, theirs))
        {
            if (_logLimiter.ShouldLog(nameof(StreamsLog.KeyTypeRefused), out _))
                StreamsLog.KeyTypeRefused(_context.Logger, Name, link.RemoteId, request.Name, KeyLayouts.Describe(theirs), KeyLayouts.Describe(ours));
            return RefuseKeyAsync(link, peer, request.Name, KeyLayouts.Conflict);
        }

        if (request.Key is not null && KeySelector<T>.TryCreate(request.Key) is null)
            return RefuseKeyAsync(link, peer, request.Name, SharingWire.UnknownKey);

        // As part of the key's name, the choice changes like any other key: when all members agree, and for the waiting messages too.
        var isNormalized = hints.NormalizesKeys && request.Key is not null;
        return ServeCompatibleMemberAsync(link, peer, requestedStreamId, isNormalized ? request with { Key = KeySelector<T>.NormalizedPrefix + request.Key } : request, hints);
    }
}
