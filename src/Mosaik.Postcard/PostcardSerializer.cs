using System.Buffers;
using System.Collections.Frozen;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using Mosaik.Postcard.Building;
using Mosaik.Postcard.Converters;
using PolyType;
using PolyType.Abstractions;
using PolyType.ReflectionProvider;
using PolyType.Utilities;

namespace Mosaik.Postcard;

/// <summary>
/// Serializes and deserializes values in the postcard binary format. It supports types that have a PolyType shape (type
/// metadata). See docs/protocol/postcard.md#types-of-net.
/// </summary>
/// <remarks>
/// <para>A type's converter is built from its shape on first use and cached. The shape comes from the source generator
/// (<c>[GenerateShape]</c> on a partial type) or, where dynamic code is available, from reflection. Building the converter of an
/// unsupported type throws <see cref="NotSupportedException"/>.</para>
/// <para>In code without nullable annotations, every reference-type member is treated as nullable and encoded as an option. A null
/// reference cannot be encoded as a tuple element, as a collection element, or in a member declared as a type parameter. Use
/// <see cref="Optional{T}"/> in those places. As an exception, lists, arrays and dictionary values may contain null strings.</para>
/// <para>This class is thread-safe. On a hot path, keep the result of <see cref="GetConverter{T}()"/> and use it directly.</para>
/// </remarks>
public sealed class PostcardSerializer
{
    private readonly FrozenDictionary<Type, PostcardConverter> _customConverters;
    private readonly MultiProviderTypeCache _cache;

    /// <summary>Creates a serializer with custom converters in addition to the built-in ones.</summary>
    /// <param name="converters">
    /// The custom converters. Each applies wherever its type occurs, and takes precedence over attributes and built-in
    /// converters.
    /// </param>
    public PostcardSerializer(params IEnumerable<PostcardConverter> converters)
    {
        _customConverters = converters.ToFrozenDictionary(static c => c.Type);
        _cache = new MultiProviderTypeCache
        {
            DelayedValueFactory = new DelayedConverterFactory(),
            ValueBuilderFactory = context => new ConverterBuilder(this, _customConverters, context),
        };
    }

    /// <summary>The shared serializer, which has no custom converters.</summary>
    public static PostcardSerializer Default { get; } = new();

    /// <summary>Returns the converter for a type, built from its generated shape or by reflection.</summary>
    /// <typeparam name="T">The type.</typeparam>
    /// <returns>The converter, which is cached.</returns>
    /// <exception cref="NotSupportedException">
    /// The type is not supported, or it has no generated shape and dynamic code is not available.
    /// </exception>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public PostcardConverter<T> GetConverter<T>() =>
        LastConverterCache<T>.Entry is { } entry && entry.Serializer == this ? entry.Converter : FindConverter<T>();

    /// <summary>Returns the converter for a type, built from the given shape.</summary>
    /// <typeparam name="T">The type.</typeparam>
    /// <param name="shape">The shape, for example <c>T.GetTypeShape()</c> of a <c>[GenerateShape]</c> type.</param>
    /// <returns>The converter, which is cached per shape provider.</returns>
    /// <exception cref="NotSupportedException">The type is not supported.</exception>
    public PostcardConverter<T> GetConverter<T>(ITypeShape<T> shape)
    {
        ArgumentNullException.ThrowIfNull(shape);
        return (PostcardConverter<T>)_cache.GetOrAdd(shape)!; // the builder returns a converter or throws
    }

    /// <inheritdoc cref="PostcardConverter{T}.Encode(IBufferWriter{byte}, in T)"/>
    /// <typeparam name="T">The type of the value.</typeparam>
    public void Encode<T>(IBufferWriter<byte> output, in T value) => GetConverter<T>().Encode(output, in value);

    /// <inheritdoc cref="PostcardConverter{T}.Encode(in T)"/>
    /// <typeparam name="T">The type of the value.</typeparam>
    public byte[] Encode<T>(in T value) => GetConverter<T>().Encode(in value);

    /// <inheritdoc cref="PostcardConverter{T}.TryDecode"/>
    /// <typeparam name="T">The type of the value.</typeparam>
    public PostcardResult TryDecode<T>(
        ReadOnlySpan<byte> input, out T? value, PostcardForm form = PostcardForm.Lenient) =>
        GetConverter<T>().TryDecode(input, out value, form);

    /// <inheritdoc cref="PostcardConverter{T}.Decode"/>
    /// <typeparam name="T">The type of the value.</typeparam>
    public T Decode<T>(ReadOnlySpan<byte> input, PostcardForm form = PostcardForm.Lenient) =>
        GetConverter<T>().Decode(input, form);

    /// <summary>
    /// Returns the shape that the serializer uses for a type: the generated shape or, where dynamic code is available,
    /// a reflection-based shape.
    /// </summary>
    /// <typeparam name="T">The type.</typeparam>
    /// <returns>The shape, which describes the type's members.</returns>
    /// <exception cref="NotSupportedException">The type has no shape.</exception>
    public static ITypeShape<T> ShapeOf<T>() => TypeShapeResolver.ResolveDynamic<T>() ?? CreateReflectionShape<T>();

    /// <summary>
    /// Returns the serialized members of an object type, in encoding order. Computed properties are excluded.
    /// </summary>
    /// <param name="shape">The shape of a type that has no custom converter.</param>
    /// <returns>The serialized properties and fields.</returns>
    public static IReadOnlyList<IPropertyShape> MembersOf(IObjectTypeShape shape)
    {
        ArgumentNullException.ThrowIfNull(shape);
        return WireMember.GetMembers(shape).ConvertAll(static m => m.Property);
    }

    /// <summary>Whether the default serializer encodes a type without a shape.</summary>
    internal static bool CanEncodeWithoutShape<T>() => typeof(T).IsEnum || BuiltInConverters.Find(typeof(T)) is not null || BoxedTupleConverter<T>.IsNeeded;

    private PostcardConverter<T> FindConverter<T>()
    {
        var converter = (_customConverters.GetValueOrDefault(typeof(T)) ?? BuiltInConverters.Find(typeof(T))) as PostcardConverter<T>;
        converter ??= TryCreateEnumConverter<T>();

        // Under Native AOT a tuple has no shape, so it needs BoxedTupleConverter, which supports only built-in element types and enums.
        converter ??= BoxedTupleConverter<T>.IsNeeded ? new BoxedTupleConverter<T>(_customConverters) : GetConverter(ShapeOf<T>());
        LastConverterCache<T>.Entry = new CacheEntry<T>(this, converter);
        return converter;
    }

    /// <summary>Creates an enum's converter without a shape, so that a top-level enum also works under Native AOT.</summary>
    private static PostcardConverter<T>? TryCreateEnumConverter<T>()
    {
        if (!typeof(T).IsEnum)
            return null;
        if (typeof(T).GetCustomAttribute<PostcardConverterAttribute>(inherit: false) is { } attribute)
            return Activator.CreateInstance(attribute.ConverterType) as PostcardConverter<T>;
        return new EnumConverter<T>();
    }

    [UnconditionalSuppressMessage("Trimming", "IL2026", Justification =
        "Reflection is a fallback for untrimmed programs. Trimmed programs use generated shapes, which take precedence.")]
    private static ITypeShape<T> CreateReflectionShape<T>()
    {
        if (!RuntimeFeature.IsDynamicCodeSupported)
        {
            throw new NotSupportedException(
                $"{typeof(T).GetDisplayName()} has no generated shape and dynamic code is not available. Put [GenerateShape] on the type, or "
                + "pass a shape to GetConverter.");
        }

        return ReflectionTypeShapeProvider.Default.GetTypeShape<T>()
            ?? throw new NotSupportedException($"{typeof(T).GetDisplayName()} has no type shape.");
    }

    // Caches the last converter per type. There is usually only one serializer, so a lookup is one load and one comparison.
    private static class LastConverterCache<T>
    {
        public static CacheEntry<T>? Entry;
    }

    private sealed record CacheEntry<T>(PostcardSerializer Serializer, PostcardConverter<T> Converter);
}
