using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;

namespace Mosaik.Primitives;

/// <summary>The default codec, which serializes messages with postcard.</summary>
internal sealed class PostcardDatumCodec<T>(PostcardSerializer serializer) : IDatumCodec<T>, ILayoutSource
{
    private readonly PostcardConverter<T> _converter = serializer.GetConverter<T>();

    /// <summary>
    /// Creates a codec that uses the default serializer. Throws if the type has no PolyType metadata or has an unsupported property or
    /// field.
    /// </summary>
    public PostcardDatumCodec()
        : this(PostcardSerializer.Default)
    {
    }

    public PostcardConverter<T> Converter => _converter;

    /// <summary>
    /// How strictly input is decoded. The default tolerates trailing fields that exist in only one of the sender's and receiver's types.
    /// </summary>
    public PostcardForm DecodeMode { get; init; } = PostcardForm.Delimited;

    public Layout Layout => field ??= Layout.Create(("datum", LayoutUse.Message, _converter));

    public void Encode(T datum, IBufferWriter<byte> writer) => _converter.Encode(writer, in datum);

    public bool TryDecode(ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out T datum) =>
        _converter.TryDecode(payload, out datum, DecodeMode).IsSuccess;

    internal string DescribeFailure(ReadOnlySpan<byte> payload)
    {
        try
        {
            _converter.Decode(payload, DecodeMode);
            return "decoding failed once but succeeded on a second attempt.";
        }
        catch (PostcardDecodeException error)
        {
            return error.Message;
        }
    }
}
