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
internal sealed class LenientEnumConverterFactory : JsonConverterFactory
{
    public override bool CanConvert(Type typeToConvert) => typeToConvert.IsEnum && !typeToConvert.IsDefined(typeof(JsonConverterAttribute), inherit: false);

    [UnconditionalSuppressMessage("Trimming", "IL2071", Justification = "An enum needs no constructor.")]
    public override JsonConverter? CreateConverter(Type typeToConvert, JsonSerializerOptions options) =>
        (JsonConverter?)Activator.CreateInstance(typeof(Converter<>).MakeGenericType(typeToConvert), options);

    private sealed class Converter<T>(JsonSerializerOptions serializerOptions) : JsonConverter<T>
        where T : struct, Enum
    {
        private readonly JsonConverter<T> _numberConverter = JsonMetadataServices.GetEnumConverter<T>(serializerOptions);
        private readonly JsonConverter<T> _nameConverter = (JsonConverter<T>)new JsonStringEnumConverter<T>().CreateConverter(typeof(T), serializerOptions)!; // T is an enum

        public override T Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) => _nameConverter.Read(ref reader, typeToConvert, options);

        public override void Write(Utf8JsonWriter writer, T value, JsonSerializerOptions options) => _numberConverter.Write(writer, value, options);

        public override T ReadAsPropertyName(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            _numberConverter.ReadAsPropertyName(ref reader, typeToConvert, options);

        public override void WriteAsPropertyName(Utf8JsonWriter writer, T value, JsonSerializerOptions options) =>
            _numberConverter.WriteAsPropertyName(writer, value, options);
    }
}
