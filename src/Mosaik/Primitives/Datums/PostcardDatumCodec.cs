using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;

namespace Mosaik.Primitives;

/// <summary>The default codec: postcard through the shape of the datum.</summary>
/// <param name="serializer">Where the converter of the type comes from.</param>
internal sealed class PostcardDatumCodec<T>(PostcardSerializer serializer) : IDatumCodec<T>, ILayoutSource
{
    private readonly PostcardConverter<T> _converter = serializer.GetConverter<T>();

    /// <summary>
    /// Finds the converter of the type. Throws when it has no shape, or a member that postcard cannot carry.
    /// </summary>
    public PostcardDatumCodec()
        : this(PostcardSerializer.Default)
    {
    }

    /// <summary>The converter of the type.</summary>
    public PostcardConverter<T> Converter => _converter;

    /// <summary>How strictly it decodes. The default accepts the appended members of other releases.</summary>
    public PostcardForm Form { get; init; } = PostcardForm.Delimited;

    /// <inheritdoc/>
    public Layout Layout => field ??= Layout.Of(("datum", LayoutUse.Message, _converter));

    /// <inheritdoc/>
    public void Encode(T datum, IBufferWriter<byte> writer) => _converter.Encode(writer, in datum);

    /// <inheritdoc/>
    public bool TryDecode(ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out T datum) =>
        _converter.TryDecode(payload, out datum, Form).IsSuccess;

    /// <summary>Why a payload is not accepted.</summary>
    internal string Explain(ReadOnlySpan<byte> payload)
    {
        try
        {
            _converter.Decode(payload, Form);
            return "decoding failed once but succeeded on a second attempt.";
        }
        catch (PostcardDecodeException error)
        {
            return error.Message;
        }
    }
}
