using System.Text.Json.Serialization;

namespace Mosaik.Monitoring.Protocol.Presentation;

/// <summary>The status of a network, as scripts (docs/reference/cli-formats.md) and the dashboard receive it.</summary>
/// <remarks>
/// In each record, the fields from <c>Key</c> on are sent only to the dashboard. A key identifies an item across messages, and other items
/// refer to a node by its key. Null values are omitted, and each <c>double</c> is rounded. <c>Label</c> is the display name.
/// </remarks>
internal sealed record StatusJson(
    string Network, Guid? ClusterId, string Health, string Summary, IEnumerable<ProblemJson> Problems, IEnumerable<ProblemJson> Notices,
    IEnumerable<QuotaJson> Quotas, IEnumerable<VersionJson> Versions, IEnumerable<NodeJson>? Nodes, IEnumerable<StreamJson>? Streams,
    IEnumerable<FunctionJson>? Functions, IEnumerable<GroupJson>? Groups, IEnumerable<GroupJson>? Collections,
    string Key, string? At, string SeenFrom, bool IsSettled, string? QuietSince, IEnumerable<DomainJson> Domains, IEnumerable<JobsJson> Jobs,
    IEnumerable<EventJson> Events, string? JoinAddress = null, Dictionary<string, double?[]>? History = null);

internal sealed record ProblemJson(string Health, string Summary, string? Since, string Cause, string Impact, string Fix, string Code, int Key, string? LatestStart);

internal sealed record QuotaJson(string Node, string Resource, long UsedBytes, long LimitBytes, string Key, long Percent, string Text);

internal sealed record VersionJson(string Version, IEnumerable<string> Nodes);

internal sealed record NodeJson(
    string Id, string Label, string Reachability, string? UnresponsiveSince, string? Reason, string? Address, string? Zone, string? Path, double? RttMs,
    double? UptimeSeconds, string? Version, double? CpuPercent, double? MemoryBytes, IEnumerable<string> Tags, IEnumerable<string> TagLabels,
    string Key, string Health, string? LatestStart, string? Host, string? PathAddress, IEnumerable<PathJson> Paths);

internal sealed record PathJson(string Key, double RttMs, bool IsRelayed, string? Failure);

internal sealed record StreamJson(
    string Id, string Label, string Name, int Producers, long Consumers, double? SentPerSecond, double? ReadPerSecond, double? BytesPerSecond, double Missed,
    IEnumerable<ReaderJson> Readers, IEnumerable<SubscriptionJson>? SharedSubscriptions,
    string Key, string Health, string Type, double? Rate, IEnumerable<string> ProducerKeys);

internal sealed record ReaderJson(string Node, double? ReadPerSecond, double Lag, double Missed, string Key);

internal sealed record SubscriptionJson(
    string Name, double Unfinished, double OldestMs, long Redelivered, long Abandoned, IEnumerable<SubscriberJson> Members, string Key, string Shares);

internal sealed record SubscriberJson(string Node, string Role, double? Share, double Unfinished, string Key);

internal sealed record FunctionJson(
    string Id, string Label, int Handlers, int Callers, double? Running, long Waiting, double? CallsPerSecond, double? FailedPerSecond,
    string Key, string Health, int Avoided, int Slow, long? Capacity, CallsJson Recent, IEnumerable<ParticipantJson> HandlerNodes, IEnumerable<ParticipantJson> CallerNodes);

internal sealed record ParticipantJson(
    string Key, bool IsStandby, long? Running, long? Waiting, double? CallsPerSecond, CallsJson Recent, string? Error, string? ErrorAt,
    string? Avoided = null, bool IsSlow = false);

internal sealed record CallsJson(long RecentCalls, long Failed, double? P50, double? P99);

internal sealed record GroupJson(
    string Id, string Label, string Name, long? Items, long? StateBytes, string? Leader, ulong? Committed, string? UnavailableReason, int? Voters,
    int? VotersPresent, int? Quorum, double? CommandsPerSecond, double? WriteMs, IEnumerable<MemberJson> Members, IEnumerable<SchemaJson>? Schema,
    string Key, string Health, string Type, double? LogBytes, TransactionsJson? Recent);

internal sealed record MemberJson(string Node, string Role, ulong? Committed, double? Lag, string Key);

internal sealed record SchemaJson(
    string Id, string Table, string? Index, string Kind, string State, long Items, long StateBytes, bool Unused,
    string Key, string Type, IEnumerable<string> DeclaredBy, TransactionsJson? Recent);

internal sealed record TransactionsJson(double? Commits, double? Conflicts, bool IsHot);

internal sealed record DomainJson(string Key, string Kind, string Name, IEnumerable<string> Voters, int Votes, int Stops, IEnumerable<VotesJson> Groups);

internal sealed record VotesJson(string Name, int Votes, int Voters, bool Stops);

internal sealed record JobsJson(
    string Key, string Name, string Group, long Workers, long Waiting, long Delayed, long Running, long Dead, double? Oldest, double Enqueued, double Completed, double Failed);

internal sealed record EventJson(long Key, string? At, string Health, string Text, string Cause);

[JsonSourceGenerationOptions(GenerationMode = JsonSourceGenerationMode.Metadata), JsonSerializable(typeof(StatusJson))]
internal sealed partial class StatusJsonContext : JsonSerializerContext;
