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
        section.RejectUnknownKeys([.. additionalKeys, .. Keys]);
        return options with
        {
            ExplicitSafety = section.GetValue("Safety", SafetyText.Parse, options.ExplicitSafety),
            Role = section.GetValue("Role", ParseRole, options.Role),
            Secret = section.GetValue<UniqueId?>("Secret", static text => UniqueId.From(SettingText.Read(text)), options.Secret),
            IsStored = section.GetValue("IsStored", static text => SwitchText.Parse(text), options.IsStored),
            AllowBootstrap = section.GetValue("AllowBootstrap", SwitchText.Parse, options.AllowBootstrap),
            AllowEmptyStart = section.GetValue("AllowEmptyStart", SwitchText.Parse, options.AllowEmptyStart),
            AffectsReadiness = section.GetValue("AffectsReadiness", SwitchText.Parse, options.AffectsReadiness),
            ElectionTimeout = section.GetValue("ElectionTimeout", static text => DurationText.Parse(text), options.ElectionTimeout),
            QuorumHoldTime = section.GetValue("QuorumHoldTime", static text => DurationText.Parse(text), options.QuorumHoldTime),
        };
    }

    public static GroupRole? ParseRole(string text) => text.ToUpperInvariant() switch
    {
        "VOTER" => GroupRole.Voter,
        "LEARNER" => GroupRole.Learner,
        "CLIENT" => GroupRole.Client,
        _ => throw new FormatException("the value must be Voter or Learner, or Client for a work queue"),
    };
}
