using System.Text.Json.Serialization;

namespace Mosaik.Native;

/// <summary>JSON metadata that needs no reflection.</summary>
[JsonSerializable(typeof(OrderLine)), JsonSerializable(typeof(Account)), JsonSerializable(typeof(Dictionary<string, OrderLine>))]
internal sealed partial class NativeJson : JsonSerializerContext;
