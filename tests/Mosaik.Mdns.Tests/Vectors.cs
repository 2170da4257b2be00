using System.Text.Json;

namespace Mosaik.Mdns.Tests;

/// <summary>Golden data, and the names that the tests use.</summary>
internal static class Vectors
{
    public const string Service = "_mosaik._udp.local";

    public static JsonElement Computed { get; } = Read("dht.json").GetProperty("mdns");

    public static JsonElement Recorded { get; } = Read("live", "mdns.json").GetProperty("packets");

    /// <summary>Accepts any label of 52 characters as a node name.</summary>
    public static string? Identify(string label) => label.Length == 52 ? label.ToLowerInvariant() : null;

    public static string NameOf(int number) => new string((char)('a' + (number % 26)), 50) + number.ToString("D2", null);

    public static string Text(this JsonElement element, string property) => element.GetProperty(property).GetString()!; // the value is a string

    private static JsonElement Read(params string[] parts) => JsonDocument.Parse(File.ReadAllBytes(Repository.Vectors(parts))).RootElement;
}
