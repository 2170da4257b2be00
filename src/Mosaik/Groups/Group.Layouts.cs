using System.Buffers;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Groups;

// Calls in a group whose members run different releases.
public partial class Group<TCommand, TQuery, TResult>
{
    /// <summary>The layout that covers the releases of all bonded members; null if none has sent one, or if they are incompatible.</summary>
    internal async ValueTask<Layout?> GetPeerLayoutAsync()
    {
        List<Layout> layouts = [];
        await Loop.AskAsync(() => (layouts = [.. _driver.PeerLayouts]).Count > 0).ConfigureAwait(false);
        return layouts.Aggregate(layouts.FirstOrDefault(), static (all, next) => all?.FindConflict(next) is null ? all?.Remember(next) : null);
    }

    /// <summary>
    /// The error for commands that some member cannot read; null if all can. A member that cannot decode a committed command stops, and one
    /// that ignores a part of it diverges.
    /// </summary>
    private GroupOfflineException<TCommand>? FindPendingUpgrade(ReadOnlySpan<TCommand> commands)
    {
        if (_driver.Context.Layouts is not { Members: { HasGaps: true } members })
            return null;
        var bytes = new ArrayBufferWriter<byte>();
        foreach (var command in commands)
        {
            bytes.ResetWrittenCount();
            CommandEncoder.Encode(_instance.Machine.Commands, command, bytes);
            if (members.FindUnknown(bytes.WrittenSpan) is { } unknown)
                return new(Id, commands.ToArray(), OfflineOutcome.NotSubmitted, OfflineReason.UpgradePending, null, unknown);
        }

        return null;
    }

    private MosaikDecodeException? FindQueryConflict() => Leader is { } leader && _driver.Context.Layouts?.Members.FindQueryConflict(leader) is { } conflict
        ? new MosaikDecodeException($"the leader {leader:N} cannot answer strong queries of this node, because {conflict}", 0)
        : null;
}
