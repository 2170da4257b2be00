using System.Text.Json;
using System.Text.Json.Serialization;

namespace RealWorld;

/// <summary>Always writes the fraction of a second, which the API requires and System.Text.Json omits when it is zero.</summary>
internal sealed class TimeConverter : JsonConverter<DateTime>
{
    public override DateTime Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) => reader.GetDateTime();

    public override void Write(Utf8JsonWriter writer, DateTime value, JsonSerializerOptions options) => writer.WriteStringValue(value.ToString("O"));
}
