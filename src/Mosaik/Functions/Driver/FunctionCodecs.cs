using System.Diagnostics.CodeAnalysis;
using Mosaik.Functions.Protocol;
using Mosaik.Networking.Protocol;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;
using Mosaik.Protocols.Driver;

namespace Mosaik.Functions.Driver;

/// <summary>The encoding of a function's messages in one format. This base class serves tools, which pass encoded bytes.</summary>
internal class FunctionCodecs
{
    public required FunctionSignature Signature { get; init; }

    /// <summary>Converts a binary request for a handler that needs JSON. Null if requests have no binary form.</summary>
    public virtual BinaryCodec? RequestConverter => null;

    /// <summary>Returns the codecs for a peer's format, or null if the function does not support that format.</summary>
    public virtual FunctionCodecs? Find(string format) => format == Signature.Format ? this : null;

    /// <summary>Converts a request for a Rust handler, which cannot adopt the caller's format.</summary>
    public virtual byte[] ConvertForRust(byte[] request) => request;
}

internal sealed class FunctionCodecs<TRequest, TResponse> : FunctionCodecs
{
    private readonly Lazy<FunctionCodecs<TRequest, TResponse>?> _postcard, _json;

    [SetsRequiredMembers]
    public FunctionCodecs(FunctionDefinition<TRequest, TResponse> function, DatumFormat defaultFormat)
    {
        var format = function.Format ?? defaultFormat;
        Request = new BodyCodec<TRequest>(format, function.MaxMessageBytes);
        Response = new BodyCodec<TResponse>(format, function.MaxMessageBytes, isResult: true);
        Error = function.CreateErrorCodec(format);
        Signature = new FunctionSignature(format.Name, function.Idempotent, function.MaxMessageBytes, Request.Layout, Response.Layout, Error?.Layout)
        {
            BinaryHash = (Request.Binary?.Hash ?? 0) ^ ((Response.Binary?.Hash ?? 0) << 1), // the shift keeps equal hashes from canceling out
        };
        _postcard = new(() => TryAdopt(function, DatumFormat.Postcard));
        _json = new(() => TryAdopt(function, JsonFormat.Adopted));
    }

    public BodyCodec<TRequest> Request { get; }

    public BodyCodec<TResponse> Response { get; }

    public ErrorCodec? Error { get; }

    public override BinaryCodec? RequestConverter => Request.Binary;

    public override FunctionCodecs<TRequest, TResponse>? Find(string format) =>
        format == Signature.Format || format == FunctionSignature.AnyFormat ? this
        : format == DatumFormat.Postcard.Name ? _postcard.Value
        : format == JsonFormat.Adopted.Name ? _json.Value
        : null;

    public override byte[] ConvertForRust(byte[] request)
    {
        if (Find(DatumFormat.Postcard.Name) is not { } postcard || postcard == this)
            return request;
        return Request.TryDecode(request, out var value, out var problem)
            ? postcard.Request.Encode(value, Signature.MaxMessageBytes)
            : throw new DatumEncodingException(request, new FormatException(problem));
    }

    private static FunctionCodecs<TRequest, TResponse>? TryAdopt(FunctionDefinition<TRequest, TResponse> function, DatumFormat format)
    {
        try
        {
            return function.Format is null ? new(function, format) : null;
        }
        catch (NotSupportedException)
        {
            return null; // the peer is refused with a message about its format
        }
    }
}

/// <summary>Converts between a typed error's exception and its bytes. Both functions return null for another type.</summary>
internal sealed record ErrorCodec(Layout? Layout, Func<FunctionException, int, byte[]?> Encode, Func<byte[], FunctionException?> Decode)
{
    public static ErrorCodec Create<TError>(DatumFormat format)
    {
        var codec = new BodyCodec<TError>(format, isResult: true);
        return new ErrorCodec(
            codec.Layout,
            (exception, maxBytes) => exception.UntypedError is TError error ? codec.Encode(error, maxBytes) : null, // includes derived types
            body => codec.TryDecode(body, out var error, out _) ? new FunctionException<TError>(error) : null);
    }
}

/// <summary>Encodes one message type. The empty tuple has no bytes in any format, and a type that encodes itself ignores the built-in formats.</summary>
internal sealed class BodyCodec<T>
{
    [ThreadStatic]
    private static FrameWriter? Scratch;

    private readonly bool _isJson;
    private readonly MessageCodec<T>? _codec, _binary;

    /// <param name="format">The format.</param>
    /// <param name="maxBinaryBytes">The size limit of the messages, or null if they never use their binary form.</param>
    /// <param name="isResult">Whether the messages may have the losses of results.</param>
    public BodyCodec(DatumFormat format, int? maxBinaryBytes = null, bool isResult = false)
    {
        _isJson = format is JsonFormat;
        _codec = typeof(T) == typeof(ValueTuple)
            ? null
            : new(format.IsPostcard || (_isJson && typeof(T).IsAssignableTo(typeof(IDatum<T>))) ? null
                : isResult ? DatumCodec.ForResults(format.GetMessageCodec<T>()) : format.GetMessageCodec<T>());
        Binary = _isJson && maxBinaryBytes is { } maxBytes ? BinaryCodec<T>.TryCreate(_codec?.Inner, maxBytes) : null;
        _binary = Binary is null ? null : new(Binary);
    }

    public BinaryCodec<T>? Binary { get; }

    public Layout? Layout => _isJson && _codec?.Inner is JsonDatumCodec<T> json ? json.MessageLayout : _codec?.Layout;

    public byte[] Encode(T value, int maxBytes, bool allowsBinary = false)
    {
        var writer = Scratch ?? new FrameWriter();
        Scratch = null; // a converter may encode another message
        writer.MaxValueBytes = maxBytes;
        long size;
        try
        {
            GetCodec(allowsBinary)?.Encode(value, writer);
            size = writer.WrittenMemory.Length;
            if (size <= maxBytes)
                return writer.WrittenMemory.ToArray();
        }
        catch (OutputLimitException error)
        {
            size = error.MinimumBytes;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            throw new DatumEncodingException(value, error);
        }
        finally
        {
            writer.Clear();
            Scratch = writer;
        }

        throw new DatumTooLargeException((int)Math.Min(size, int.MaxValue), maxBytes, "MaxMessageBytes", "at least ");
    }

    public bool TryDecode(byte[] body, [MaybeNullWhen(false)] out T value, out string problem, bool allowsBinary = false)
    {
        value = default!; // the empty tuple
        problem = "";
        if (GetCodec(allowsBinary) is not { } codec || codec.TryDecode(body, out value, out var error))
            return true;
        problem = error.Reason;
        return false;
    }

    private MessageCodec<T>? GetCodec(bool allowsBinary) => allowsBinary ? _binary ?? _codec : _codec;
}
