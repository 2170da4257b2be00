using Mosaik.Primitives;
using Mosaik.Streams.Protocol;

namespace Mosaik.Streams.Driver;

/// <content>
/// Chooses between JSON and its binary form (docs/protocol/layouts.md#the-binary-form). The choice only saves time: a message is encoded once,
/// and the link of a receiver that needs JSON converts the binary messages that it gets.
/// </content>
internal sealed partial class ProducerDriver<T>
{
    private readonly BinaryCodec<T>? _binary;
    private volatile IDatumCodec<T> _writeCodec;

    /// <summary>Reads every message that this producer has encoded.</summary>
    private IDatumCodec<T> ReadCodec => _binary ?? _codec;

    /// <summary>Returns the codec that must convert this producer's messages for a receiver, or null if the receiver reads them as they are.</summary>
    internal BinaryCodec? FindJsonConverter(ConsumerHints hints) => hints.BinaryHash == _binary?.Hash ? null : _binary;

    /// <summary>An observer must not slow the other receivers, so its own link converts for it. The caller must hold the lock.</summary>
    private void ChooseForm()
    {
        var hasBinaryReceiver = _memberLinks.Count > 0 || _subscriptions.Exists(static subscription => subscription.JsonConverter is null);
        var needsJson = _memberLinks.Keys.Any(static member => member.JsonConverter is not null)
            || _subscriptions.Exists(subscription => subscription.JsonConverter is not null && !(subscription.IsObserver && hasBinaryReceiver));
        _writeCodec = needsJson ? _codec : ReadCodec;
    }
}
