using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Postcard;
using PolyType;

namespace Mosaik.Primitives;

/// <summary>The JSON serialization format, implemented with System.Text.Json.</summary>
internal sealed class JsonFormat(JsonSerializerOptions options) : DatumFormat("json")
{
    // Maps the user's options to a copy for deserialization that also restores members without a public setter. The copies are cached because
    // their type metadata is expensive to build.
    private static readonly ConditionalWeakTable<JsonSerializerOptions, JsonSerializerOptions> ReadOptionsCache = [];

    private static readonly ConditionalWeakTable<JsonSerializerOptions, JsonFormat> FormatsWithShapedSubclasses = [];

    /// <summary>The format for callers that pass no options.</summary>
    public static JsonFormat Default { get; } = new(CreateDefaultOptions());

    /// <summary>The format of a reader or consumer that has adopted JSON from its writers, whose serializer options it does not know.</summary>
    public static JsonFormat Adopted { get; } = new(Default.Options) { IsAdopted = true };

    public JsonSerializerOptions Options => options;

    private bool IsAdopted { get; init; }

    public override IDatumCodec<T> GetCodec<T>()
    {
        try
        {
            Freeze(options);
            if (options.TypeInfoResolver is not null && options.TryGetTypeInfo(typeof(T), out var type))
            {
                type = type.WithFormerNames();
                var readOptions = ReadOptionsCache.GetValue(type.Options, JsonSetters.CreateReadOptions);
                return new JsonDatumCodec<T>((JsonTypeInfo<T>)type, readOptions) { ChecksNames = IsAdopted };
            }
        }
        catch (Exception error) when (error is InvalidOperationException or ArgumentException)
        {
            throw new NotSupportedException($"{typeof(T).GetDisplayName()} cannot be serialized as JSON: {error.Message}", error);
        }

        throw new NotSupportedException(
            $"The JSON format has no metadata for {typeof(T).GetDisplayName()}. Add [JsonSerializable(typeof({typeof(T).GetDisplayName()}))] to a JsonSerializerContext, "
            + "and pass that context to DatumFormat.Json. For the State of a state machine, return the context's Options from SerializerOptions.");
    }

    /// <summary>
    /// Returns a format that also serializes the subclasses of an abstract type that declares them only with
    /// <see cref="DerivedTypeShapeAttribute"/>. The discriminator is the attribute's tag, so that a subclass can be renamed, as with postcard.
    /// </summary>
    public JsonFormat WithShapedSubclasses() => FormatsWithShapedSubclasses.GetValue(options, static original =>
    {
        Freeze(original);
        var resolver = original.TypeInfoResolver?.WithAddedModifier(type => AddShapedSubclasses(type, original));
        return new(new(original) { TypeInfoResolver = resolver });
    });

    // Subclasses that only DerivedTypeShape declares would be written without their members. Other types keep their faster codec.
    internal override IDatumCodec<T> GetMessageCodec<T>()
    {
        var codec = GetCodec<T>();
        return codec is JsonDatumCodec<T> { IsDeserializable: false } ? new JsonFormat(WithShapedSubclasses().Options) { IsAdopted = IsAdopted }.GetCodec<T>() : codec;
    }

    public override bool Equals(object? obj) => obj is JsonFormat other && ReferenceEquals(other.Options, options);

    public override int GetHashCode() => options.GetHashCode();

    private static void AddShapedSubclasses(JsonTypeInfo type, JsonSerializerOptions original)
    {
        if (type is not { Kind: JsonTypeInfoKind.Object, Type.IsAbstract: true, PolymorphismOptions: null })
            return;
        foreach (var shape in type.Type.GetCustomAttributes<DerivedTypeShapeAttribute>(inherit: false))
        {
            if (shape.Type.IsAbstract || shape.Type.ContainsGenericParameters || original.FindContract(shape.Type) is null)
                continue; // writing such a subclass is refused, as if it were not declared
            type.PolymorphismOptions ??= new();
            type.PolymorphismOptions.DerivedTypes.Add(shape.Tag >= 0 ? new(shape.Type, shape.Tag) : new(shape.Type, shape.Name ?? shape.Type.Name));
        }
    }

    /// <summary>Makes the options read-only, as <see cref="JsonSerializer"/> does when it first uses them.</summary>
    [UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "Guarded by IsReflectionEnabledByDefault, which trimming turns off.")]
    [UnconditionalSuppressMessage("AOT", "IL3050", Justification = "Guarded by IsReflectionEnabledByDefault, which Native AOT turns off.")]
    private static void Freeze(JsonSerializerOptions options)
    {
        if (JsonSerializer.IsReflectionEnabledByDefault)
            options.MakeReadOnly(populateMissingResolver: true);
        else if (options.TypeInfoResolver is not null)
            options.MakeReadOnly();
    }

    private static JsonSerializerOptions CreateDefaultOptions()
    {
        var defaults = new JsonSerializerOptions { IncludeFields = true };
        if (RuntimeFeature.IsDynamicCodeSupported)
            defaults.Converters.Add(new LenientEnumConverterFactory());
        return defaults;
    }
}
