using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Mosaik.Primitives;

/// <summary>
/// A JSON converter that writes enums as numbers, like the System.Text.Json default, but reads both numbers and names. Names must be
/// readable because the CLI writes them, and so does an application release that uses <see cref="JsonStringEnumConverter"/>. This converter
/// never writes names, because some nodes can read only numbers.
/// </summary>
[RequiresDynamicCode("It creates a converter for each enum type.")]
internal sealed class EnumNameReading : JsonConverterFactory
{
    /// <inheritdoc/>
    public override bool CanConvert(Type typeToConvert) => typeToConvert.IsEnum && !typeToConvert.IsDefined(typeof(JsonConverterAttribute), inherit: false);

    /// <inheritdoc/>
    [UnconditionalSuppressMessage("Trimming", "IL2071", Justification = "An enum needs no constructor.")]
    public override JsonConverter? CreateConverter(Type typeToConvert, JsonSerializerOptions options) =>
        (JsonConverter?)Activator.CreateInstance(typeof(Converter<>).MakeGenericType(typeToConvert), options);

    private sealed class Converter<T>(JsonSerializerOptions owner) : JsonConverter<T>
        where T : struct, Enum
    {
        private readonly JsonConverter<T> _numbers = JsonMetadataServices.GetEnumConverter<T>(owner);
        private readonly JsonConverter<T> _names = (JsonConverter<T>)new JsonStringEnumConverter<T>().CreateConverter(typeof(T), owner)!; // T is an enum

        public override T Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) => _names.Read(ref reader, typeToConvert, options);

        public override void Write(Utf8JsonWriter writer, T value, JsonSerializerOptions options) => _numbers.Write(writer, value, options);

        public override T ReadAsPropertyName(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            _numbers.ReadAsPropertyName(ref reader, typeToConvert, options);

        public override void WriteAsPropertyName(Utf8JsonWriter writer, T value, JsonSerializerOptions options) =>
            _numbers.WriteAsPropertyName(writer, value, options);
    }
}
