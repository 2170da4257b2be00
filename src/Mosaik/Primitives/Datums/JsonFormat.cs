using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Postcard;

namespace Mosaik.Primitives;

/// <summary>The JSON serialization format, implemented with System.Text.Json.</summary>
internal sealed class JsonFormat(JsonSerializerOptions options) : DatumFormat("json")
{
    // Maps the user's options to a copy for deserialization that also restores members without a public setter. The copies are cached because
    // their type metadata is expensive to build.
    private static readonly ConditionalWeakTable<JsonSerializerOptions, JsonSerializerOptions> ReadOptionsCache = [];

    /// <summary>The format for callers that pass no options.</summary>
    public static JsonFormat Default { get; } = new(CreateDefaultOptions());

    private JsonSerializerOptions Options => options;

    [UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "Guarded by IsReflectionEnabledByDefault, which trimming turns off.")]
    [UnconditionalSuppressMessage("AOT", "IL3050", Justification = "Guarded by IsReflectionEnabledByDefault, which Native AOT turns off.")]
    public override IDatumCodec<T> GetCodec<T>()
    {
        try
        {
            // Freeze the options, as JsonSerializer does when it first uses them.
            if (JsonSerializer.IsReflectionEnabledByDefault)
                options.MakeReadOnly(populateMissingResolver: true);
            else if (options.TypeInfoResolver is not null)
                options.MakeReadOnly();
            if (options.TypeInfoResolver is not null && options.TryGetTypeInfo(typeof(T), out var type))
                return new JsonDatumCodec<T>((JsonTypeInfo<T>)type, ReadOptionsCache.GetValue(options, JsonSetters.CreateReadOptions));
        }
        catch (Exception error) when (error is InvalidOperationException or ArgumentException)
        {
            throw new NotSupportedException($"{typeof(T).GetDisplayName()} cannot be serialized as JSON: {error.Message}", error);
        }

        throw new NotSupportedException(
            $"The JSON format has no metadata for {typeof(T).GetDisplayName()}. Add [JsonSerializable(typeof({typeof(T).GetDisplayName()}))] to a JsonSerializerContext, "
            + "and pass that context to DatumFormat.Json.");
    }

    public override bool Equals(object? obj) => obj is JsonFormat other && ReferenceEquals(other.Options, options);

    public override int GetHashCode() => options.GetHashCode();

    private static JsonSerializerOptions CreateDefaultOptions()
    {
        var defaults = new JsonSerializerOptions { IncludeFields = true };
        if (RuntimeFeature.IsDynamicCodeSupported)
            defaults.Converters.Add(new LenientEnumConverterFactory());
        return defaults;
    }
}
