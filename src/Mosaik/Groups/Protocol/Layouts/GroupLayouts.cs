using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Layouts;

/// <summary>The layouts of the types with which this release has opened a group or collection (docs/protocol/layouts.md#groups).</summary>
/// <param name="Data">The types in the log: the commands of a group, or the keys and values of a collection.</param>
internal sealed record GroupLayouts(Layout Data)
{
    /// <summary>The largest encoding of a layout. In Base64 it fits the file <c>group</c>, of which 64 KiB are read.</summary>
    public const int MaxBytes = 40 * 1024;

    private const string CommandRole = "command";

    /// <summary>The layout of the queries; null if it is not known.</summary>
    public Layout? Query { get; private init; }

    /// <summary>The layout of their results; null if it is not known.</summary>
    public Layout? Result { get; private init; }

    private IReadOnlyList<PostcardConverter?> Converters { get; init; } = [];

    /// <summary>The layouts of a state machine; null if its commands are <see cref="Unit"/>, or have a codec or converter of their own.</summary>
    public static GroupLayouts? Of<TCommand, TQuery, TResult>(IDatumCodec<TCommand> commands, IDatumCodec<TQuery> queries, IDatumCodec<TResult> results)
    {
        if (commands is ReadBackCodec<TCommand> { Inner: JsonDatumCodec<TCommand> json })
            return JsonLayout.Extend(null, json.Reader, MaxBytes) is { } layout ? new GroupLayouts(layout) : null;
        if (typeof(TCommand) == typeof(Unit) || commands is not PostcardDatumCodec<TCommand> postcard)
            return null;
        var builder = new LayoutBuilder();
        var data = builder.Build([(CommandRole, LayoutUse.Value, postcard.Converter)]);
        return data.Nodes[data.Roles[0].Type].Kind == NodeKind.Opaque
            ? null
            : new GroupLayouts(data) { Converters = builder.Converters, Query = LayoutOf(queries), Result = LayoutOf(results) };
    }

    /// <summary>Returns the parts of this release's commands that a compatible member cannot read, or null if there are none.</summary>
    public LayoutGap? FindGap(LayoutClaim member) => LayoutGap.Between(Data, Converters, member.Data, CommandRole);

    /// <summary>Why a leader would misread this node's queries, or this node its results; null if neither would.</summary>
    public string? FindQueryConflict(LayoutClaim leader) =>
        Result is not null && leader.Result is not null && Result.FindConflict(leader.Result) is { } results ? $"its result type is incompatible. {results}"
        : Query is not null && leader.Query?.FindConflict(Query) is { } queries ? $"its query type is incompatible. As seen by the leader: {queries}"
        : null;

    private static Layout? LayoutOf(object codec) => codec is ILayoutSource { Layout: { Encoded.Length: <= MaxBytes } layout } ? layout : null;
}
