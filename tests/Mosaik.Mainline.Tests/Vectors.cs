using System.Text.Json;

namespace Mosaik.Mainline.Tests;

/// <summary>Golden data.</summary>
internal static class Vectors
{
    public static JsonElement All { get; } = JsonDocument.Parse(File.ReadAllBytes(Repository.Vectors("dht.json"))).RootElement;

    public static string Text(this JsonElement element, string property) => element.GetProperty(property).GetString()!; // the value is a string

    public static byte[] Hex(this JsonElement element, string property = "hex") => Convert.FromHexString(element.Text(property));

    public static JsonElement Krpc(string name) => All.GetProperty("krpc").EnumerateArray().Single(v => v.Text("name") == name);
}
