using Mosaik.Groups;
using Mosaik.Hosting.Driver;
using Mosaik.Hosting.Settings;
using Mosaik.Primitives;

namespace Mosaik.Hosting;

/// <content>Groups.</content>
public sealed partial class MosaikBuilder
{
    /// <summary>
    /// Adds a replica of a state machine, injected as <see cref="Group{TCommand, TQuery, TResult}"/>. Its key and how safe it is are
    /// the settings <c>Mosaik:Groups:NAME:Key</c> and <c>Safety</c> (<c>Available</c>, <c>Majority:3</c>); with <c>Mosaik:DataDirectory</c> it is
    /// kept on disk.
    /// </summary>
    /// <param name="name">Names the group in this program, its settings and <c>mosaik top</c>. It is part of the group's id only where it stands for a key.</param>
    /// <param name="machine">Makes the machine in its initial state; called again when the state is rebuilt.</param>
    /// <param name="configure">Changes the options that the settings gave; null = nothing.</param>
    /// <param name="key">The group's key where the settings have none. With <c>Mosaik:Key</c> none is needed: the name stands for it.</param>
    /// <typeparam name="TCommand">What changes the state.</typeparam>
    /// <typeparam name="TQuery">A question.</typeparam>
    /// <typeparam name="TResult">The answer.</typeparam>
    /// <returns>This builder.</returns>
    public MosaikBuilder AddGroup<TCommand, TQuery, TResult>(
        string name,
        Func<IServiceProvider, IStateMachine<TCommand, TQuery, TResult>> machine,
        Func<GroupOptions, GroupOptions>? configure = null,
        GroupKey? key = null) => Add(
            "group",
            name,
            starter => starter.Network.Groups.Join(KeyOf(starter, name, key), () => machine(starter.Services), OptionsOf(starter, name, configure)),
            Describe);

    /// <summary>
    /// Adds a replica of a state machine that replies to its commands, injected as <see cref="Group{TCommand, TQuery, TResult, TReply}"/>.
    /// </summary>
    /// <typeparam name="TCommand">What changes the state.</typeparam>
    /// <typeparam name="TQuery">A question.</typeparam>
    /// <typeparam name="TResult">The answer.</typeparam>
    /// <typeparam name="TReply">What becomes of a command.</typeparam>
    /// <inheritdoc cref="AddGroup{TCommand, TQuery, TResult}(string, Func{IServiceProvider, IStateMachine{TCommand, TQuery, TResult}}, Func{GroupOptions, GroupOptions}?, GroupKey?)"/>
    public MosaikBuilder AddGroup<TCommand, TQuery, TResult, TReply>(
        string name,
        Func<IServiceProvider, IStateMachine<TCommand, TQuery, TResult, TReply>> machine,
        Func<GroupOptions, GroupOptions>? configure = null,
        GroupKey? key = null) => Add(
            "group",
            name,
            starter => starter.Network.Groups.Join(KeyOf(starter, name, key), () => machine(starter.Services), OptionsOf(starter, name, configure)),
            Describe);

    /// <summary>Adds a group without state, whose members elect a leader and nothing else: for <see cref="AddLeaderOnly{TService}"/>.</summary>
    /// <param name="name">Names the group in this program and its settings.</param>
    /// <param name="configure">Changes the options that the settings gave; null = nothing.</param>
    /// <param name="key">The group's key where the settings have none. With <c>Mosaik:Key</c> none is needed: the name stands for it.</param>
    /// <returns>This builder.</returns>
    public MosaikBuilder AddGroup(string name, Func<GroupOptions, GroupOptions>? configure = null, GroupKey? key = null) =>
        Add("group", name, starter => starter.Network.Groups.Join(KeyOf(starter, name, key), OptionsOf(starter, name, configure)), Describe);

    /// <summary>What the host has to know of a group, whether its machine replies or not.</summary>
    private static NodePart Describe<TCommand, TQuery, TResult>(
        NodePart part, Func<IServiceProvider, Group<TCommand, TQuery, TResult>> find) => part with
        {
            Lead = provider => new GroupLead(find(provider).When, find(provider).StepDownAsync),
        };

    /// <summary>Where the network has a key, the name of a group is enough: strangers do not get so far. Its data outlives a change of that key.</summary>
    private static GroupKey KeyOf(NodeStarter starter, string name, GroupKey? key) =>
        SectionOf(starter, name).Value("Key", GroupKey.FromSecret, null) ?? key
        ?? (starter.Options?.Key is null ? null : GroupKey.FromSecret(UniqueId.Hash("mosaik.net/hosting/group/1"u8).Derive(name)))
        ?? throw SectionOf(starter, name).Wrong(
            "Key", $"is missing: all members need the same; GroupKey.Generate().ToSecretText() makes one. Or set {RootSection}:Key, for the whole network");

    private static GroupOptions OptionsOf(NodeStarter starter, string name, Func<GroupOptions, GroupOptions>? configure)
    {
        var (section, options) = (SectionOf(starter, name), new GroupOptions());
        options = options with
        {
            Name = RecentNames.IsName(name) ? name : null,
            IsHosted = true,
            Safety = section.Value("Safety", SafetyText.Parse, starter.DefaultSafety),
            Format = FormatOf(starter, section),
            IsStored = IsStored(starter, section),
            MayFound = section.Value("MayFound", SwitchText.Parse, options.MayFound),
            AllowEmptyStart = section.Value("AllowEmptyStart", SwitchText.Parse, options.AllowEmptyStart),
            AffectsReadiness = section.Value("AffectsReadiness", SwitchText.Parse, options.AffectsReadiness),
        };
        return configure?.Invoke(options) ?? options;
    }

    /// <summary>The format of one collection or group. If it names the node's format, the node's serializer options apply to it.</summary>
    private static DatumFormat? FormatOf(NodeStarter starter, SettingsSection section) =>
        section.Value("Format", FormatText.Parse, null) is var format && format?.Name == starter.DefaultFormat.Name ? starter.DefaultFormat : format;

    private static bool? IsStored(NodeStarter starter, SettingsSection section)
    {
        var isStored = section.Value("Stored", static text => (bool?)SwitchText.Parse(text), null);
        return isStored == true && starter.Options is { DataDirectory: null }
            ? throw section.Wrong("Stored", $"is true, so {RootSection}:DataDirectory has to be set")
            : isStored;
    }

    private static SettingsSection SectionOf(NodeStarter starter, string name)
    {
        var section = starter.Section.Section("Groups").Section(name);
        section.Expect("Key", "Safety", "Stored", "MayFound", "AllowEmptyStart", "AffectsReadiness", "Format");
        return section;
    }
}
