using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using Mosaik.Networking.Protocol;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Protocols.Driver;

/// <summary>Adapts an application's message codec to <see cref="IFrameCodec{T}"/>.</summary>
/// <param name="codec">The codec, or null for the type's default codec.</param>
internal sealed class MessageCodec<T>(IDatumCodec<T>? codec) : IFrameCodec<T>
{
    private readonly IDatumCodec<T> _codec = codec ?? DatumCodec.CreateDefault<T>();

    public IDatumCodec<T> Inner => _codec;

    /// <summary>The layout (schema) of the messages, or null if the codec does not provide a layout.</summary>
    public Layout? Layout => (_codec as ILayoutSource)?.Layout;

    public void Encode(T value, IBufferWriter<byte> destination) => _codec.Encode(value, destination);

    public bool TryDecode(ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out T value, out DecodeError error)
    {
        string problem;
        try
        {
            error = default;
            if (_codec.TryDecode(payload, out value))
                return true;
            problem = (_codec as PostcardDatumCodec<T>)?.DescribeFailure(payload) ?? $"The codec could not decode the message as {typeof(T).GetDisplayName()}.";
        }
        catch (Exception e) when (e is not OutOfMemoryException)
        {
            problem = $"The codec for {typeof(T).GetDisplayName()} threw an exception: {e.Message}";
        }

        (value, error) = (default, new DecodeError($"{problem} Check that both nodes use the same message types for this protocol.", 0));
        return false;
    }
}
