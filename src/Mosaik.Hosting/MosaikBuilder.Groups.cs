using Mosaik.Groups;
using Mosaik.Hosting.Driver;
using Mosaik.Hosting.Settings;
using Mosaik.Jobs;
using Mosaik.Primitives;

namespace Mosaik.Hosting;

/// <content>Registers Raft groups.</content>
public sealed partial class MosaikBuilder
{
    /// <summary>
    /// Joins a Raft group that replicates a state machine, and registers it as
    /// <see cref="Group{TCommand, TQuery, TResult}"/>. The settings <c>Mosaik:Groups:NAME:Key</c> and <c>Safety</c>
    /// (<c>Available</c>, <c>Majority:3</c>) set its key and safety mode. The state is persisted if
    /// <c>Mosaik:DataDirectory</c> is set.
    /// </summary>
    /// <param name="name">
    /// The name that identifies the group in this application, in the configuration and in <c>mosaik top</c>. The name affects the group id
    /// only if no group key is specified.
    /// </param>
    /// <param name="machine">Creates the state machine in its initial state. It is called again whenever the state is rebuilt.</param>
    /// <param name="configure">Changes the options read from the configuration. Null leaves them unchanged.</param>
    /// <param name="key">
    /// The group key to use if the configuration has none. Optional if the network key (<c>Mosaik:Key</c>) is set; the group key is then
    /// derived from the group's name.
    /// </param>
    /// <typeparam name="TCommand">The type of the commands that change the state.</typeparam>
    /// <typeparam name="TQuery">The type of the queries.</typeparam>
    /// <typeparam name="TResult">The type of the query results.</typeparam>
    /// <returns>This builder.</returns>
    public MosaikBuilder AddGroup<TCommand, TQuery, TResult>(
        string name,
        Func<IServiceProvider, IStateMachine<TCommand, TQuery, TResult>> machine,
        Func<GroupOptions, GroupOptions>? configure = null,
        GroupKey? key = null) => Add(
            "group",
            name,
            starter => starter.Network.Groups.Join(
                options: ReadGroupOptions(starter, name, configure), key: ResolveGroupKey(starter, name, key),
                machineFactory: () => OpenWorkQueues(machine(starter.Services), starter)),
            (component, resolve) => DescribeGroup(component, resolve, configure));

    /// <summary>
    /// Joins a Raft group whose state machine returns a reply for each command, and registers it as
    /// <see cref="Group{TCommand, TQuery, TResult, TReply}"/>.
    /// </summary>
    /// <typeparam name="TCommand">The type of the commands that change the state.</typeparam>
    /// <typeparam name="TQuery">The type of the queries.</typeparam>
    /// <typeparam name="TResult">The type of the query results.</typeparam>
    /// <typeparam name="TReply">The type of the replies to commands.</typeparam>
    /// <inheritdoc cref="AddGroup{TCommand, TQuery, TResult}(string, Func{IServiceProvider, IStateMachine{TCommand, TQuery, TResult}}, Func{GroupOptions, GroupOptions}?, GroupKey?)"/>
    public MosaikBuilder AddGroup<TCommand, TQuery, TResult, TReply>(
        string name,
        Func<IServiceProvider, IStateMachine<TCommand, TQuery, TResult, TReply>> machine,
        Func<GroupOptions, GroupOptions>? configure = null,
        GroupKey? key = null) => Add(
            "group",
            name,
            starter => starter.Network.Groups.Join(
                options: ReadGroupOptions(starter, name, configure), key: ResolveGroupKey(starter, name, key),
                machineFactory: () => OpenWorkQueues(machine(starter.Services), starter)),
            (component, resolve) => DescribeGroup(component, resolve, configure));

    /// <summary>
    /// Joins a group that has no state and is used only for leader election, for example with
    /// <see cref="AddLeaderOnly{TService}"/>.
    /// </summary>
    /// <param name="name">The group's name in this application and in its configuration.</param>
    /// <param name="configure">Changes the options read from the configuration. Null leaves them unchanged.</param>
    /// <param name="key">
    /// The group key to use if the configuration has none. Optional if the network key (<c>Mosaik:Key</c>) is set; the group key is then
    /// derived from the group's name.
    /// </param>
    /// <returns>This builder.</returns>
    public MosaikBuilder AddGroup(string name, Func<GroupOptions, GroupOptions>? configure = null, GroupKey? key = null) => Add(
        "group",
        name,
        starter => starter.Network.Groups.Join(options: ReadGroupOptions(starter, name, configure), key: ResolveGroupKey(starter, name, key)),
        (component, resolve) => DescribeGroup(component, resolve, configure));

    /// <summary>Opens the queues for which a state machine has jobs, whatever the order of the registrations. A group needs them to replay its log.</summary>
    private T OpenWorkQueues<T>(T machine, NodeStarter starter)
    {
        foreach (var name in (machine as IJobPublisher)?.WorkQueues ?? [])
            _registration.Components.Find(component => component.Kind == "work queue" && component.Name == name)?.Open(starter.Services);
        return machine;
    }

    /// <summary>Returns a copy of the component that exposes the group's leadership to leader-only services.</summary>
    private static NodeComponent DescribeGroup<TCommand, TQuery, TResult>(
        NodeComponent component, Func<IServiceProvider, Group<TCommand, TQuery, TResult>> resolveGroup, Func<GroupOptions, GroupOptions>? configure) =>
        component with
        {
            ReadReplication = ReadReplication("Groups", component.Name, configure),
            ResolveLeadership = provider =>
            {
                var group = resolveGroup(provider);
                return new GroupLeadership(group.When, group.StepDownAsync, () => group.LeadershipToken);
            },
        };

    /// <summary>
    /// Returns the group key from the configuration or from <paramref name="key"/>. If neither is set and the network has a network key,
    /// the group key is derived from the group's name, which is safe because unauthorized nodes cannot join. The network key is not an
    /// input to the derivation, so the group's data survives key rotation. Call <c>ReadGroupOptions</c> first, so that a misspelled
    /// <c>Key</c> setting is reported as unknown. A node that listens only on this machine needs neither key.
    /// </summary>
    private static GroupKey ResolveGroupKey(NodeStarter starter, string name, GroupKey? key)
    {
        if ((GetGroupSection(starter, name).GetValue("Key", GroupKey.FromSecret, null) ?? key) is { } explicitKey)
            return explicitKey;
        if (starter.Network.Options.Key is not null)
            return GroupKey.FromGroupName(name);
        throw GetGroupSection(starter, name).CreateException(
            "Key", "is missing. Set the same group key on all members (GroupKey.Generate().ToSecretText() creates one), "
            + $"or set {RootSection}:Key for the whole network");
    }

    private static GroupOptions ReadGroupOptions(NodeStarter starter, string name, Func<GroupOptions, GroupOptions>? configure)
    {
        var section = GetGroupSection(starter, name);

        // IsHosted declares that the name is unique within the application. A name that cannot be displayed is omitted.
        var defaults = new GroupOptions { Name = RecentNames.IsValidName(name) ? name : null, IsHosted = true, Format = ReadFormat(starter, section) };
        var options = Bind(starter, section, defaults, "Key", "IgnoreLateWrites") with
        {
            IgnoreLateWrites = section.GetValue("IgnoreLateWrites", SwitchText.Parse, false),
        };
        return configure?.Invoke(options) ?? options;
    }

    /// <summary>
    /// Reads the <c>Format</c> setting of a collection or group. If the setting matches the node's default format, returns the node's
    /// format instance so that its serializer options are used.
    /// </summary>
    private static DatumFormat? ReadFormat(NodeStarter starter, SettingsSection section)
    {
        var format = section.GetValue("Format", FormatText.Parse, null);
        return format?.Name == starter.DefaultFormat.Name ? starter.DefaultFormat : format;
    }

    private static T Bind<T>(NodeStarter starter, SettingsSection section, T defaults, params string[] additionalAllowedSettings)
        where T : ReplicationOptions
    {
        var options = section.Bind(defaults with { Safety = starter.DefaultSafety }, [.. additionalAllowedSettings, "Format"]);
        var lacksDataDirectory = options.IsStored == true && starter.Options is { DataDirectory: null, UsesMachineDirectory: false };
        if (!lacksDataDirectory || starter.Services.IsDesignTime)
            return options;
        throw section.CreateException("IsStored", $"is true, so {RootSection}:DataDirectory must be set");
    }

    /// <summary>Returns a function that reads a component's options without a node, and therefore without the node's defaults.</summary>
    private static Func<SettingsSection, ReplicationOptions> ReadReplication<T>(string parent, string name, Func<T, T>? configure)
        where T : ReplicationOptions, new() => nodeSection =>
        {
            var options = nodeSection.GetSection(parent).GetSection(name).Bind(new T(), "Format", "IgnoreLateWrites", "Key");
            return configure?.Invoke(options) ?? options;
        };

    private static SettingsSection GetGroupSection(NodeStarter starter, string name) => starter.Section.GetSection("Groups").GetSection(name);
}
