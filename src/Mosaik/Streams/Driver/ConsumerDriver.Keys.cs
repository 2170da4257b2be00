using Mosaik.Streams.Protocol;
using Mosaik.Streams.Protocol.Sharing;

namespace Mosaik.Streams.Driver;

/// <content>
/// Tells a member's producers how to hash its key (docs/protocol/streams.md#keys). All producers must use one hash, so the member asks for
/// normalized keys only while none of its producers is of release 0.3, which cannot compute them.
/// </content>
internal sealed partial class ConsumerDriver<T>
{
    private readonly KeySelector<T>? _key;
    private volatile bool _hasProducerWithRawKeys;

    public ConsumerHints MemberHints => default(ConsumerHints) with { KeyLayout = _key?.Layout, NormalizesKeys = _key is { HasVariants: true } && !_hasProducerWithRawKeys };

    /// <summary>Called by a subscription that has read its producer's handshake.</summary>
    public void OnHandshakeRead()
    {
        if (_key is { HasVariants: true })
            _signal.Set();
    }

    private void UpdateKeyHashing()
    {
        if (_key is not { HasVariants: true })
            return;
        _hasProducerWithRawKeys = _candidates.Values.Any(static subscription => subscription is { HasRawKeysOnly: true });
        foreach (var subscription in _candidates.Values)
            subscription?.ReconnectUnless(normalizesKeys: !_hasProducerWithRawKeys);
    }
}
