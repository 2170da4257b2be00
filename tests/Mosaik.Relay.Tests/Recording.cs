using System.Text.Json;

namespace Mosaik.Relay.Tests;

/// <summary>Recorded traffic between two Rust mosaik nodes and iroh's relay.</summary>
internal static class Recording
{
    private static readonly JsonElement All = JsonDocument.Parse(File.ReadAllBytes(Repository.Vectors("live", "relay.json"))).RootElement;

    /// <summary>The seeds of the two nodes.</summary>
    public static IEnumerable<byte[]> Seeds =>
        All.GetProperty("nodes").EnumerateArray().Select(static n => Convert.FromHexString(n.GetProperty("secretKey").GetString()!)); // a string

    /// <summary>The frames of each non-empty connection, in order.</summary>
    public static IEnumerable<(bool IsFromClient, byte[] Frame)[]> Connections =>
        All.GetProperty("connections").EnumerateArray()
            .Select(static c => c.GetProperty("events").EnumerateArray()
                .Where(static e => e.GetProperty("kind").GetString() == "binary")
                .Select(static e => (e.GetProperty("from").GetString() == "client", Convert.FromHexString(e.GetProperty("data").GetString()!))) // a string
                .ToArray())
            .Where(static frames => frames.Length > 0);
}
