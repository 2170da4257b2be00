using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using Mosaik.Diagnostics;

namespace Mosaik.Cli;

/// <summary>Formats one JSON object per line, for scripts that read the CLI's output.</summary>
internal static class JsonLine
{
    private static readonly JsonWriterOptions Options = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>
    /// Formats an object, omitting null values. A name such as "node.reason" is a key of <see cref="FormerNames"/>: its value is written
    /// under both the current and the former property name.
    /// </summary>
    public static string Format(params ReadOnlySpan<(string Name, object? Value)> properties)
    {
        using var buffer = new MemoryStream();
        using (var writer = new Utf8JsonWriter(buffer, Options))
        {
            writer.WriteStartObject();
            foreach (var (name, value) in properties)
            {
                foreach (var field in FormerNames.GetPropertyNames(name))
                    Write(writer, field, value);
            }

            writer.WriteEndObject();
        }

        return Encoding.UTF8.GetString(buffer.GetBuffer(), 0, (int)buffer.Length);
    }

    private static void Write(Utf8JsonWriter writer, string name, object? value)
    {
        switch (value)
        {
            case null:
                break;
            case long number:
                writer.WriteNumber(name, number);
                break;
            case ulong number:
                writer.WriteNumber(name, number);
                break;
            case bool flag:
                writer.WriteBoolean(name, flag);
                break;
            case double number:
                writer.WriteNumber(name, number);
                break;
            case IEnumerable<string> items:
                writer.WriteStartArray(name);
                foreach (var item in items)
                    writer.WriteStringValue(item);
                writer.WriteEndArray();
                break;
            default:
                writer.WriteString(name, value.ToString());
                break;
        }
    }
}
