using Microsoft.Extensions.Logging;
using Mosaik.Groups.Driver.Layouts;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>
/// Changes the format of an open group that has no data yet, as <see cref="FormatChoice"/> decides. The handles stay valid, and the calls
/// that wait for the group are converted. The properties are thread-safe, and the methods run on the group's event loop.
/// </summary>
internal abstract partial class FormatSwitch(FormatChoice choice)
{
    public FormatChoice Choice => choice;

    public abstract DatumFormat Format { get; }

    /// <summary>Whether the format no longer changes, because the member has joined its group or cannot use the other format.</summary>
    public bool IsFinal { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>The format in which the backup has the group, or null if none is known.</summary>
    public DatumFormat? BackupFormat { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>Returns the other format if the member must change to it. A group that this process has opened separately stays separate.</summary>
    public DatumFormat? FindRequiredFormat(
        LocalProgress progress, IEnumerable<DiscoveredGroup> diskGroups, List<DiscoveredGroup> peerGroups, ILocalGroups localGroups)
    {
        IsFinal |= progress != LocalProgress.None;
        return !IsFinal && choice.Choose(diskGroups, peerGroups.FindAll(group => !localGroups.IsOpen(group.Id)), BackupFormat) is { } format
            && format.IsPostcard != Format.IsPostcard ? format : null;
    }

    /// <summary>Moves a member that is not running to the group of another format. If that fails, the member reports a conflict instead.</summary>
    public void Apply(DatumFormat format, GroupContext context, OpenGroupRegistration registration)
    {
        var (idWithoutSafety, label) = choice.Describe(format);
        var definition = context.Definition.WithBaseId(idWithoutSafety, GroupDefinition.RemoveCollectionId(label));
        try
        {
            var (layouts, commit) = Prepare(format);
            if (context.NodeContext.Definitions.TryChangeId(registration, definition.Id))
            {
                (context.Definition, context.Label) = (definition, label);
                context.ChangeGroupId(definition.Id, definition.Safety);
                context.Layouts = LayoutGuard.Create(context, layouts);
                commit();
                LogAdopted(context.Logger, definition.Id, format.Name);
                return;
            }
        }
        catch (Exception error) when (error is NotSupportedException or MosaikException)
        {
            LogUnsupported(context.Logger, error, context.GroupId, format.Name);
        }

        IsFinal = true;
    }

    /// <summary>Converts a command or a query from the other format to the current one.</summary>
    /// <exception cref="MosaikException">A value cannot be serialized.</exception>
    public abstract ReadOnlyMemory<byte> Convert(ReadOnlyMemory<byte> payload, bool isQuery);

    /// <summary>Creates the codecs of a format, or throws if the types do not support it. Nothing changes until <c>Commit</c> is called.</summary>
    protected abstract (GroupLayouts? Layouts, Action Commit) Prepare(DatumFormat format);

    [LoggerMessage(4385, LogLevel.Information, "Group {Group:N} has no Format option, and uses {Format} because it exists in that format.", EventName = "AdoptedFormat")]
    private static partial void LogAdopted(ILogger logger, GroupId group, string format);

    [LoggerMessage(4386, LogLevel.Information, "Group {Group:N} exists in the format {Format}, which its types do not support.", EventName = "FormatNotAdopted")]
    private static partial void LogUnsupported(ILogger logger, Exception error, GroupId group, string format);
}
