using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Hosting.Settings;

/// <summary>Binds <see cref="ReplicationOptions"/> to a configuration section, with the same keys for every data type.</summary>
internal static class ReplicationSettings
{
    public static readonly string[] Keys =
        ["Safety", "Role", "Secret", "IsStored", "AllowBootstrap", "AllowEmptyStart", "AffectsReadiness", "ElectionTimeout", "QuorumHoldTime"];

    /// <summary>
    /// Returns a copy of <paramref name="options"/> with the section's values applied. Throws for unknown keys; <paramref name="additionalKeys"/>
    /// lists additional valid keys that the caller reads itself.
    /// </summary>
    public static T Bind<T>(this SettingsSection section, T options, params string[] additionalKeys)
        where T : ReplicationOptions
    {
        section.RejectUnknownKeys([.. additionalKeys, .. Keys, "Stored", "MayFound"]);
        return options with
        {
            ExplicitSafety = section.GetValue("Safety", SafetyText.Parse, options.ExplicitSafety),
            Role = section.GetValue("Role", ParseRole, options.Role),
            Secret = section.GetValue<UniqueId?>("Secret", static text => UniqueId.From(SettingText.Read(text)), options.Secret),
            IsStored = ReadRenamedBoolean(section, "IsStored", "Stored") ?? options.IsStored,
            AllowBootstrap = ReadRenamedBoolean(section, "AllowBootstrap", "MayFound") ?? options.AllowBootstrap,
            AllowEmptyStart = section.GetValue("AllowEmptyStart", SwitchText.Parse, options.AllowEmptyStart),
            AffectsReadiness = section.GetValue("AffectsReadiness", SwitchText.Parse, options.AffectsReadiness),
            ElectionTimeout = section.GetValue("ElectionTimeout", static text => DurationText.Parse(text), options.ElectionTimeout),
            QuorumHoldTime = section.GetValue("QuorumHoldTime", static text => DurationText.Parse(text), options.QuorumHoldTime),
        };
    }

    private static GroupRole? ParseRole(string text) => text.ToUpperInvariant() switch
    {
        "VOTER" => GroupRole.Voter,
        "LEARNER" => GroupRole.Learner,
        "CLIENT" => GroupRole.Client,
        _ => throw new FormatException("the value must be Voter or Learner, or Client for a work queue"),
    };

    /// <summary>
    /// Reads a Boolean setting under its current or former name. Throws if the two values conflict, because choosing the wrong value could
    /// start a group without its data.
    /// </summary>
    private static bool? ReadRenamedBoolean(SettingsSection section, string name, string formerName)
    {
        var currentValue = section.GetValue<bool?>(name, static text => SwitchText.Parse(text), null);
        var formerValue = section.GetValue<bool?>(formerName, static text => SwitchText.Parse(text), null);
        return currentValue is not null && formerValue is not null && currentValue != formerValue
            ? throw section.CreateException(name, $"contradicts {formerName}, which is its former name; remove one of them")
            : currentValue ?? formerValue;
    }
}
