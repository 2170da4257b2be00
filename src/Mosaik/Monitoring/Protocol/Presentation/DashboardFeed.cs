using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Watching;

namespace Mosaik.Monitoring.Protocol.Presentation;

/// <summary>
/// Produces the messages for one open dashboard. The first message is a complete <see cref="StatusJson"/>, and later messages are merge
/// patches (RFC 7396). Health changes are sent immediately. Statistics are rounded and sent every few seconds, which avoids flicker and
/// keeps the messages small.
/// </summary>
/// <param name="history">The time series for the first message.</param>
/// <param name="joinAddress">The local node's address, which the dashboard shows so that other nodes can connect. Null hides the address.</param>
internal sealed class DashboardFeed(IReadOnlyList<(string Key, double?[] Values)> history, string? joinAddress = null)
{
    private static readonly JsonTypeInfo<StatusJson> Contract = OverviewJson.CreateContract(StatusJsonContext.Default, Phrases.Round);

    private JsonObject _lastSentDocument = [];
    private DateTimeOffset _lastSentAt;
    private string? _lastSentFingerprint;

    /// <summary>Returns the next patch as one line of JSON. <c>{}</c> means that nothing has changed.</summary>
    public string CreateNextMessage(NetworkOverview overview)
    {
        var fingerprint = ComputeHealthFingerprint(overview);
        if (fingerprint == _lastSentFingerprint && (overview.At - _lastSentAt).Duration() < TimeSeriesHistory.SampleInterval)
            return "{}";
        var series = _lastSentFingerprint is null ? history.DistinctBy(static item => item.Key, StringComparer.Ordinal).ToDictionary(StringComparer.Ordinal) : null;
        var status = new StatusJsonBuilder(overview).Build() with { JoinAddress = joinAddress, History = series };
        var document = ToPatchable(JsonSerializer.SerializeToElement(status, Contract));
        var message = CreatePatch(_lastSentDocument, document).ToJsonString();
        (_lastSentDocument, _lastSentAt, _lastSentFingerprint) = (document, overview.At, fingerprint);
        return message;
    }

    /// <summary>Returns a fingerprint of the state whose changes must be sent immediately.</summary>
    private static string ComputeHealthFingerprint(NetworkOverview overview) => string.Join<object>(
        '\n',
        [
            .. overview.Health.Problems.Concat(overview.Health.Notices).Select(static problem => problem.Summary + problem.Fix),
            .. overview.Nodes.Select(static node => node.State),
            .. overview.Groups.Select(static group => (group.Leader, group.PresentVoterCount)),
            overview.Streams.Count,
            overview.Paths.Count(static path => path.State == PeerProbeState.Unresponsive),
            overview.Events.Select(static item => item.Number).DefaultIfEmpty().Max(),
            overview.IsSettled,
        ]);

    /// <summary>
    /// Converts each list of keyed items to an object, because a merge patch cannot update part of an array. Null, false and empty strings
    /// are left out.
    /// </summary>
    private static JsonObject ToPatchable(JsonElement element)
    {
        var result = new JsonObject();
        var members = element.ValueKind == JsonValueKind.Array
            ? element.EnumerateArray().Select(static item => (Name: item.GetProperty("key").ToString(), Value: item))
            : element.EnumerateObject().Select(static member => (member.Name, member.Value));
        foreach (var (name, value) in members)
        {
            var node = value.ValueKind switch
            {
                JsonValueKind.Object => ToPatchable(value),
                JsonValueKind.Array when value.EnumerateArray().FirstOrDefault() is { ValueKind: JsonValueKind.Object } first && first.TryGetProperty("key", out _) => ToPatchable(value),
                JsonValueKind.Array => JsonArray.Create(value),
                JsonValueKind.False => null,
                JsonValueKind.String when value.ValueEquals("") => null,
                _ => (JsonNode?)JsonValue.Create(value),
            };
            if (node is not null)
                result[name] = node;
        }

        return result;
    }

    private static JsonObject CreatePatch(JsonObject previous, JsonObject current)
    {
        var patch = new JsonObject();
        foreach (var (name, value) in current.Where(member => !JsonNode.DeepEquals(member.Value, previous[member.Key])))
            patch[name] = value is JsonObject inner && previous[name] is JsonObject known ? CreatePatch(known, inner) : value?.DeepClone();
        foreach (var (name, _) in previous.Where(member => !current.ContainsKey(member.Key)))
            patch[name] = null; // in a merge patch, null deletes a member
        return patch;
    }
}
