using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using Mosaik.Codecs.Json;

namespace Mosaik.Monitoring.Protocol.Presentation;

/// <summary>Formats a JSON object as one line, for scripts. Null values are omitted.</summary>
internal static class JsonLine
{
    public static string Format(params ReadOnlySpan<(string Name, object? Value)> properties)
    {
        using var buffer = new MemoryStream();
        using (var writer = new Utf8JsonWriter(buffer, new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping }))
            WriteObject(writer, properties);
        return JsonText.EscapeForTerminal(Encoding.UTF8.GetString(buffer.GetBuffer(), 0, (int)buffer.Length));
    }

    private static void WriteObject(Utf8JsonWriter writer, ReadOnlySpan<(string Name, object? Value)> properties)
    {
        writer.WriteStartObject();
        foreach (var (name, value) in properties)
        {
            if (value is null)
                continue;
            writer.WritePropertyName(name);
            WriteValue(writer, value);
        }
        writer.WriteEndObject();
    }

    private static void WriteValue(Utf8JsonWriter writer, object value)
    {
        switch (value)
        {
            case int or long or ulong:
                writer.WriteNumberValue(Convert.ToDecimal(value, null));
                break;
            case double number:
                writer.WriteNumberValue(number);
                break;
            case bool flag:
                writer.WriteBooleanValue(flag);
                break;
            case IEnumerable<object> items:
                writer.WriteStartArray();
                foreach (var item in items)
                    WriteValue(writer, item);
                writer.WriteEndArray();
                break;
            default:
                writer.WriteStringValue(value.ToString());
                break;
        }
    }
}
