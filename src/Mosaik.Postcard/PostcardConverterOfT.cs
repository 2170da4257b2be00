using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Mosaik.Postcard.Converters;
using PolyType.Abstractions;

namespace Mosaik.Postcard;

/// <summary>
/// Serializes and deserializes values of one type. Use a converter directly to encode and decode values, or as part of
/// the converter of a containing type.
/// </summary>
/// <remarks>
/// To customize the encoding of a type, derive from this class and either apply
/// <see cref="PostcardConverterAttribute"/> to the type or pass the converter to a <see cref="PostcardSerializer"/>.
/// Converters must be immutable, because many threads use them concurrently. <see cref="TryRead"/> must report
/// malformed input through the reader instead of throwing.
/// </remarks>
/// <typeparam name="T">The type.</typeparam>
public abstract class PostcardConverter<T> : PostcardConverter
{
    private const int StackBufferSize = 512;

    /// <inheritdoc/>
    public sealed override Type Type => typeof(T);

    /// <summary>Writes a value.</summary>
    /// <param name="writer">The writer to write to.</param>
    /// <param name="value">The value.</param>
    /// <exception cref="PostcardEncodeException">The value cannot be encoded.</exception>
    public abstract void Write(ref PostcardWriter writer, in T value);

    /// <summary>Reads a value.</summary>
    /// <param name="reader">The reader to read from. On failure it holds the error.</param>
    /// <param name="value">The value.</param>
    /// <returns>False when the input is malformed.</returns>
    public abstract bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out T value);

    /// <summary>
    /// Writes the elements of a sequence without their count. Override this method if a bulk write is faster.
    /// </summary>
    /// <param name="writer">The writer to write to.</param>
    /// <param name="values">The elements.</param>
    public virtual void WriteMany(ref PostcardWriter writer, scoped ReadOnlySpan<T> values)
    {
        foreach (ref readonly var value in values)
            Write(ref writer, in value);
    }

    /// <summary>Reads the elements of a sequence, whose count is known.</summary>
    /// <param name="reader">The reader to read from.</param>
    /// <param name="values">The span to fill with the elements.</param>
    /// <returns>False when the input is malformed.</returns>
    public virtual bool TryReadMany(ref PostcardReader reader, scoped Span<T> values)
    {
        for (var i = 0; i < values.Length; i++)
        {
            if (!TryRead(ref reader, out values[i]!)) // set on success
                return false;
        }

        return true;
    }

    /// <summary>Encodes a value. If encoding fails, nothing is written to the output.</summary>
    /// <param name="output">The destination of the encoded bytes.</param>
    /// <param name="value">The value.</param>
    /// <exception cref="PostcardEncodeException">The value cannot be encoded.</exception>
    public void Encode(IBufferWriter<byte> output, in T value)
    {
        ArgumentNullException.ThrowIfNull(output);
        var writer = new PostcardWriter(output.GetSpan()) { Output = output };
        try
        {
            Write(ref writer, in value);
            var bytes = writer.Written;
            if (writer.UsesPooledBuffer)
                bytes.CopyTo(output.GetSpan(bytes.Length));
            output.Advance(bytes.Length);
        }
        catch (PostcardEncodeException)
        {
            RethrowWithPath(in value);
            throw;
        }
        finally
        {
            writer.Dispose();
        }
    }

    /// <summary>Encodes a value into a new array.</summary>
    /// <param name="value">The value.</param>
    /// <returns>The encoded bytes.</returns>
    /// <exception cref="PostcardEncodeException">The value cannot be encoded.</exception>
    public byte[] Encode(in T value) => EncodeLimited(in value, int.MaxValue);

    /// <exception cref="OutputLimitException">The value is longer than <paramref name="maxBytes"/>.</exception>
    [SkipLocalsInit]
    internal byte[] EncodeLimited(in T value, int maxBytes)
    {
        var writer = new PostcardWriter(stackalloc byte[StackBufferSize]) { MaxBytes = maxBytes };
        try
        {
            Write(ref writer, in value);
            OutputLimitException.ThrowIfExceeded(writer.Position, maxBytes);
            return writer.Written.ToArray();
        }
        catch (PostcardEncodeException)
        {
            RethrowWithPath(in value);
            throw;
        }
        finally
        {
            writer.Dispose();
        }
    }

    /// <summary>
    /// Tries to decode a value. Trailing bytes are ignored, except with <see cref="PostcardForm.Canonical"/>.
    /// </summary>
    /// <param name="input">The bytes.</param>
    /// <param name="value">The value.</param>
    /// <param name="form">How strictly the input is validated.</param>
    /// <returns>The result, which describes the error if the input is malformed. Malformed input does not cause an exception.</returns>
    public PostcardResult TryDecode(
        ReadOnlySpan<byte> input, out T? value, PostcardForm form = PostcardForm.Lenient) =>
        DecodeCore(input, out value, form, out _);

    /// <summary>Decodes a value, and throws if the input is malformed.</summary>
    /// <param name="input">The bytes.</param>
    /// <param name="form">How strictly the input is validated.</param>
    /// <returns>The value.</returns>
    /// <exception cref="PostcardDecodeException">
    /// The input is malformed. The exception gives the reason and the offset.
    /// </exception>
    public T Decode(ReadOnlySpan<byte> input, PostcardForm form = PostcardForm.Lenient)
    {
        var result = DecodeCore(input, out var value, form, out var cause);
        return result.IsSuccess
            ? value! // TryDecode succeeded, so the value is set
            : throw new PostcardDecodeException(typeof(T), result.Error, result.Offset, cause);
    }

    // After an encoding error, encodes the value again with path tracking enabled, so that the exception names the offending member. Path
    // tracking is normally disabled, because it would slow down every write.
    private void RethrowWithPath(in T value)
    {
        var writer = new PostcardWriter([]) { TracksErrorPath = true };
        try
        {
            Write(ref writer, in value);
        }
        finally
        {
            writer.Dispose();
        }
    }

    /// <summary>Reads a top-level value that may lack trailing members. See <see cref="PostcardForm.Delimited"/>.</summary>
    internal virtual bool TryReadOutermost(ref PostcardReader reader, [MaybeNullWhen(false)] out T value) => TryRead(ref reader, out value);

    internal sealed override bool TrySkip(ref PostcardReader reader) => TryRead(ref reader, out _);

    internal sealed override void Validate(ReadOnlySpan<byte> input) => Decode(input);

    internal sealed override void WriteBoxed(ref PostcardWriter writer, object? value) => Write(ref writer, (T)value!); // the converter rejects an unsupported null

    internal sealed override bool TryReadBoxed(ref PostcardReader reader, out object? value)
    {
        var isRead = TryRead(ref reader, out var typedValue);
        value = typedValue;
        return isRead;
    }

    // These factories are virtual so that built-in converters can return specialized accessors, which save one virtual call per member.
    internal virtual MemberWriter<TOwner> CreateMemberWriter<TOwner>(Getter<TOwner, T> getter) =>
        new ConverterMemberWriter<TOwner, T>(getter, this);

    internal virtual MemberReader<TOwner> CreateMemberReader<TOwner>(Setter<TOwner, T> setter) =>
        new ConverterMemberReader<TOwner, T>(setter, this);

    private PostcardResult DecodeCore(ReadOnlySpan<byte> input, out T? value, PostcardForm form, out Exception? cause)
    {
        cause = null;
        var reader = new PostcardReader(input, form);
        try
        {
            var isRead = form == PostcardForm.Delimited ? TryReadOutermost(ref reader, out value) : TryRead(ref reader, out value);
            if (isRead && (form != PostcardForm.Canonical || reader.TryReadEnd()))
                return new PostcardResult(PostcardError.None, reader.Position);
        }
        catch (Exception e) when (e is not (OutOfMemoryException or InsufficientExecutionStackException))
        {
            // A constructor, comparer or converter of the user's type rejected the value. Treat that as invalid input.
            reader.Fail(PostcardError.InvalidValue);
            cause = e;
        }

        value = default;
        return reader.Error == PostcardError.None
            ? new PostcardResult(PostcardError.InvalidValue, reader.Position)
            : new PostcardResult(reader.Error, reader.ErrorOffset);
    }
}
