using System.Net;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace Mosaik.Primitives;

/// <summary>
/// Converts an <see cref="EndpointAddress"/> to and from <c>{"id":"…","addrs":[{"Relay":"https://…/"},{"Ip":"1.2.3.4:5"}]}</c>. Unknown
/// properties are skipped. Custom addresses have the form <c>{"Custom":{"id":7,"data":"hex"}}</c>.
/// </summary>
internal sealed class EndpointAddressJsonConverter : JsonConverter<EndpointAddress>
{
    public override EndpointAddress Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options)
    {
        using var document = JsonDocument.ParseValue(ref reader);
        var root = document.RootElement;
        if (root.ValueKind != JsonValueKind.Object
            || !root.TryGetProperty("id", out var id)
            || id.ValueKind != JsonValueKind.String
            || !PeerId.TryParse(id.GetString(), null, out var peer))
        {
            throw new JsonException("An endpoint address needs an \"id\" that is a peer id.");
        }
        var addresses = new List<TransportAddress>();
        if (root.TryGetProperty("addrs", out var addrs))
        {
            if (addrs.ValueKind != JsonValueKind.Array)
                throw new JsonException("\"addrs\" must be an array.");
            foreach (var element in addrs.EnumerateArray())
                addresses.Add(ReadAddress(element));
        }
        return new EndpointAddress(peer, addresses);
    }

    public override void Write(Utf8JsonWriter writer, EndpointAddress value, JsonSerializerOptions options)
    {
        writer.WriteStartObject();
        writer.WriteString("id", Convert.ToHexStringLower(value.Id.AsSpan()));
        writer.WriteStartArray("addrs");
        foreach (var address in value.Addresses)
        {
            writer.WriteStartObject();
            switch (address)
            {
                case TransportAddress.Relay relay:
                    writer.WriteString("Relay", relay.Url);
                    break;
                case TransportAddress.Ip ip:
                    writer.WriteString("Ip", ip.ToString());
                    break;
                case TransportAddress.Custom custom:
                    writer.WriteStartObject("Custom");
                    writer.WriteNumber("id", custom.Transport);
                    writer.WriteString("data", Convert.ToHexStringLower(custom.Data.Span));
                    writer.WriteEndObject();
                    break;
            }
            writer.WriteEndObject();
        }
        writer.WriteEndArray();
        writer.WriteEndObject();
    }

    private static TransportAddress ReadAddress(JsonElement element)
    {
        if (element.ValueKind == JsonValueKind.Object)
        {
            if (element.TryGetProperty("Relay", out var relay) && relay.ValueKind == JsonValueKind.String)
                return new TransportAddress.Relay(relay.GetString()!); // a JSON string is never null
            if (element.TryGetProperty("Ip", out var ip) && ip.ValueKind == JsonValueKind.String
                && IPEndPoint.TryParse(ip.GetString()!, out var endPoint))
            {
                return new TransportAddress.Ip(endPoint);
            }
            if (element.TryGetProperty("Custom", out var custom) && TryReadCustom(custom) is { } address)
                return address;
        }
        throw new JsonException($"Not a transport address: {element.GetRawText()}");
    }

    private static TransportAddress.Custom? TryReadCustom(JsonElement element)
    {
        if (element.ValueKind != JsonValueKind.Object)
            return null;
        if (!element.TryGetProperty("id", out var id) || id.ValueKind != JsonValueKind.Number || !id.TryGetUInt64(out var transport))
            return null;
        if (!element.TryGetProperty("data", out var data) || data.ValueKind != JsonValueKind.String)
            return null;
        // Short data uses the zero-padded, fixed-length ("inline") wire encoding.
        Span<byte> inline = stackalloc byte[TransportAddress.Custom.InlineCapacity];
        inline.Clear();
        try
        {
            var bytes = Convert.FromHexString(data.GetString()!); // a JSON string is never null
            if (bytes.Length > inline.Length)
                return new TransportAddress.Custom(transport, isInline: false, bytes, bytes.Length);
            bytes.CopyTo(inline);
            return new TransportAddress.Custom(transport, isInline: true, inline, bytes.Length);
        }
        catch (FormatException)
        {
            return null; // the caller throws a JsonException
        }
    }
}
