using System.IO.Hashing;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Layouts;

/// <summary>
/// The layouts (serialization schemas) of the types that this node uses for a group or collection (docs/protocol/layouts.md#groups).
/// Members send their layouts to each other as a <see cref="LayoutClaim"/>, to check whether their releases of the application are compatible.
/// </summary>
/// <param name="Data">The types in the log: the commands of a group, or the keys and values of a collection.</param>
internal sealed record GroupLayouts(Layout Data)
{
    /// <summary>
    /// The maximum size of an encoded layout. Its Base64 form must fit into the group's metadata file, which is limited to 64 KiB.
    /// </summary>
    public const int MaxBytes = 40 * 1024;

    public const string CommandRole = "command"; // a role is the name of a top-level type in a layout

    /// <summary>The layout of the queries; null if it is not known.</summary>
    public Layout? Query { get; private init; }

    /// <summary>The layout of the query results; null if it is not known.</summary>
    public Layout? Result { get; private init; }

    /// <summary>The layout of the queries if they are JSON; otherwise null. Only its schema is announced.</summary>
    public Layout? JsonQuery { get; private init; }

    /// <summary>The schema of the commands if they are JSON; otherwise null.</summary>
    public Layout? JsonCommands { get; private init; }

    /// <summary>The serializer of the commands if they are postcard; otherwise null.</summary>
    public PostcardConverter? PostcardCommands { get; private init; }

    /// <inheritdoc cref="JsonDifference.RejectsUnknownSubclasses"/>
    public bool RejectsUnknownSubclasses { get; private init; }

    // The serializers of the types that Data describes.
    private IReadOnlyList<PostcardConverter?> Converters { get; init; } = [];

    private PostcardConverter? PostcardQueries { get; init; }

    /// <summary>Whether another release can lack a part of a query, because its type contains a record, an enum or a union.</summary>
    private bool HasCompositeQueries => (Query ?? JsonLayout.ExtractSchema(JsonQuery))?.Nodes.Any(static node => node.IsTagged || node is { Kind: NodeKind.Record, Members: not [] }) == true;

    /// <summary>
    /// Returns the layouts of a state machine's types. Commands that are <see cref="Unit"/>, or that use a custom codec or converter, have a
    /// layout without roles. Returns null if the queries need no check either.
    /// </summary>
    public static GroupLayouts? Create<TCommand, TQuery, TResult>(IDatumCodec<TCommand> commands, IDatumCodec<TQuery> queries, IDatumCodec<TResult> results)
    {
        var described = DescribeCommands(commands);
        var layouts = (described ?? new(Layout.Create())) with
        {
            PostcardQueries = (queries as PostcardDatumCodec<TQuery>)?.Converter,
            JsonQuery = queries is RoundTripVerifyingCodec<TQuery> { Inner: JsonDatumCodec<TQuery> json } ? JsonLayout.CreateForCommands(json.ReadContract, MaxBytes) : null,
            Query = GetLayout(queries),
            Result = GetLayout(results),
        };
        return described is not null || layouts.HasCompositeQueries ? layouts : null;
    }

    /// <summary>Returns a hash that is equal on members that can read each other's commands, queries and results completely.</summary>
    public static ulong HashRelease(GroupLayouts? layouts, int maxFeatureLevel)
    {
        var hash = new XxHash3(maxFeatureLevel);
        foreach (var layout in (ReadOnlySpan<Layout?>)[layouts?.Data, layouts?.Query, layouts?.Result])
            hash.Append(layout is null ? [0] : layout.Encoded.Span);
        return hash.GetCurrentHashAsUInt64();
    }

    /// <summary>
    /// Returns the parts of the local command type that an otherwise compatible member cannot read, or null if it can read everything.
    /// </summary>
    public LayoutDifference? FindUnreadableParts(LayoutClaim memberLayouts) => LayoutDifference.Compute(Data, Converters, memberLayouts.Data, CommandRole);

    /// <summary>Like <see cref="FindUnreadableParts"/>, but for JSON commands. Returns null if the schemas are equal or unknown.</summary>
    public JsonDifference? FindJsonDifference(LayoutClaim memberLayouts) =>
        JsonCommands is { } schema && JsonLayout.ExtractSchema(memberLayouts.Data) is { } other && !other.Equals(schema)
            ? new(schema, other, new JsonDefaultTable(Data)) { RejectsUnknownSubclasses = memberLayouts.RejectsUnknownSubclasses }
            : null;

    /// <summary>Whether a member's postcard commands have another number of fields than the local commands.</summary>
    public bool HasOtherFields(LayoutClaim memberLayouts) =>
        ForeignCommands.GetFields(Data).Count() != ForeignCommands.GetFields(memberLayouts.Data).Count(static field => !field.IsRemoved);

    /// <summary>
    /// Checks that the leader can read this node's queries, and that this node can read the leader's results. Returns a description of the
    /// problem, or null.
    /// </summary>
    public string? FindQueryConflict(LayoutClaim leaderLayouts)
    {
        if (leaderLayouts.Result is not null && Result?.FindConflict(leaderLayouts.Result) is { } resultConflict)
            return $"its result type is incompatible. {resultConflict}";
        if (Query is not null && leaderLayouts.Query?.FindConflict(Query) is { } queryConflict)
            return $"its query type is incompatible. As seen by the leader: {queryConflict}";
        return null;
    }

    /// <summary>Returns the parts of postcard queries that a member without a <see cref="FindQueryConflict"/> does not know, or null.</summary>
    public LayoutDifference? FindUnknownQueryParts(LayoutClaim memberLayouts)
    {
        if (PostcardQueries is null || Query is null || memberLayouts.Query is not { } other || other.Equals(Query) || other.FindConflict(Query) is not null)
            return null;
        var (builder, role) = (new LayoutBuilder(), Query.Roles[0].Name);
        return LayoutDifference.Compute(builder.Build([(role, LayoutUse.Message, PostcardQueries)]), builder.Converters, other, role);
    }

    /// <summary>Like <see cref="FindUnknownQueryParts"/>, but for JSON queries. Returns null if the schemas are equal or unknown.</summary>
    public JsonDifference? FindJsonQueryDifference(LayoutClaim memberLayouts) =>
        JsonQuery is not null && JsonLayout.ExtractSchema(JsonQuery) is { } schema && memberLayouts.JsonQuerySchema is { } other && !other.Equals(schema)
            ? new(schema, other, new JsonDefaultTable(JsonQuery))
            : null;

    /// <summary>Whether a .NET member may lack a part of the queries, and has not announced their type. Mosaik 0.3 announces it only beside the commands' type.</summary>
    public bool MayHaveOtherQueries(LayoutClaim? memberLayouts) => memberLayouts is null or { Query: null, JsonQuerySchema: null } && HasCompositeQueries;

    private static GroupLayouts? DescribeCommands<TCommand>(IDatumCodec<TCommand> commands)
    {
        if (commands is RoundTripVerifyingCodec<TCommand> { Inner: JsonDatumCodec<TCommand> json })
            return CreateForJson(json.ReadContract);
        if (typeof(TCommand) == typeof(Unit) || commands is not PostcardDatumCodec<TCommand> postcard)
            return null;
        var builder = new LayoutBuilder();
        var data = builder.Build([(CommandRole, LayoutUse.Value, postcard.Converter)]);
        var hasCustomConverter = data.Nodes[data.Roles[0].Type].Kind == NodeKind.Opaque;
        return hasCustomConverter ? null : new(data) { Converters = builder.Converters, PostcardCommands = postcard.Converter };
    }

    private static GroupLayouts? CreateForJson(JsonTypeInfo contract) => JsonLayout.CreateForCommands(contract, MaxBytes) is { } layout
        ? new(layout)
        {
            JsonCommands = JsonLayout.ExtractSchema(layout),
            RejectsUnknownSubclasses = !contract.GetReachableContracts().Exists(static type => type.PolymorphismOptions is { IgnoreUnrecognizedTypeDiscriminators: true }),
        }
        : null;

    private static Layout? GetLayout(object codec) => codec is ILayoutSource { Layout: { Encoded.Length: <= MaxBytes } layout } ? layout : null;
}
