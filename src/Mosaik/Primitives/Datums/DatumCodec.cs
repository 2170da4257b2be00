using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Mosaik.Postcard;

namespace Mosaik.Primitives;

/// <summary>Creates codecs for cases in which the automatically selected codec is not suitable.</summary>
public static class DatumCodec
{
    /// <summary>Returns the codec for a type that implements <see cref="IDatum{TSelf}"/>.</summary>
    /// <typeparam name="T">The message type.</typeparam>
    public static IDatumCodec<T> Of<T>()
        where T : IDatum<T> => new SelfSerializingCodec<T>();

    /// <summary>
    /// Creates a postcard codec with custom converters, for types that postcard does not support by default, such as
    /// <see cref="Half"/>. All nodes must use the same converters.
    /// </summary>
    /// <param name="converters">The converters, which apply wherever their types occur in a message.</param>
    /// <typeparam name="T">The message type.</typeparam>
    /// <returns>A new codec. Reuse it, because every call builds another one.</returns>
    /// <exception cref="NotSupportedException">The type cannot be serialized.</exception>
    public static IDatumCodec<T> Postcard<T>(params IEnumerable<PostcardConverter> converters) =>
        new PostcardDatumCodec<T>(new PostcardSerializer(converters));

    /// <summary>Returns the codec for the results of queries and functions, which accepts <see cref="AllowedLosses.OfResults"/>.</summary>
    internal static IDatumCodec<T> ForResults<T>(IDatumCodec<T> codec) => codec switch
    {
        JsonDatumCodec<T> json => json.ForResults(),
        RoundTripVerifyingCodec<T> verifying => new RoundTripVerifyingCodec<T>(verifying.Inner, AllowedLosses.OfResults),
        _ => codec,
    };

    /// <summary>Returns the type's own codec if it implements <see cref="IDatum{TSelf}"/>, and otherwise the postcard codec.</summary>
    internal static IDatumCodec<T> CreateDefault<T>() =>
        typeof(T).IsAssignableTo(typeof(IDatum<T>)) ? CreateSelfSerializingCodec<T>() : new PostcardDatumCodec<T>();

    [UnconditionalSuppressMessage("AOT", "IL3050", Justification = "Guarded by IsDynamicCodeSupported.")]
    [UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "The codec's constructor is kept by Of.")]
    [UnconditionalSuppressMessage("Trimming", "IL2071", Justification = "T implements IDatum<T>: checked by the caller.")]
    private static IDatumCodec<T> CreateSelfSerializingCodec<T>()
    {
        if (!RuntimeFeature.IsDynamicCodeSupported)
            throw new NotSupportedException(
                $"{typeof(T).GetDisplayName()} implements its own encoding. Set Codec = DatumCodec.Of<{typeof(T).GetDisplayName()}>() in the options.");
        var codec = Activator.CreateInstance(typeof(SelfSerializingCodec<>).MakeGenericType(typeof(T)));
        return (IDatumCodec<T>)codec!; // never null for a class
    }

    private sealed class SelfSerializingCodec<T> : IDatumCodec<T>
        where T : IDatum<T>
    {
        public void Encode(T datum, IBufferWriter<byte> writer) => T.Encode(datum, writer);

        public bool TryDecode(ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out T datum) => T.TryDecode(payload, out datum);
    }
}
