using Microsoft.Extensions.Configuration;
using Mosaik.Groups;
using Mosaik.Hosting.Settings;
using Mosaik.Networking;

namespace Mosaik.Orleans.Driver;

/// <summary>Reads and validates the options that are common to all Orleans providers.</summary>
internal static class ProviderSettings
{
    /// <summary>Applies a provider's configuration section. Allows <c>ServiceKey</c> and <c>ConnectionName</c>, which Aspire adds.</summary>
    /// <returns>The replication options, timeout and node key. Each keeps the value of its argument unless the section overrides it.</returns>
    public static (ReplicationOptions Shared, TimeSpan Timeout, string? NodeKey) Read(
        IConfigurationSection section, ReplicationOptions replication, TimeSpan timeout, string? nodeKey, params string[] additionalKeys) => (
        new SettingsSection(section).Bind(replication, [.. additionalKeys, "Timeout", "NodeKey", "ProviderType", "ServiceKey", "ConnectionName"]),
        new SettingsSection(section).GetValue("Timeout", DurationText.Parse, timeout),
        section["NodeKey"] is [_, ..] key ? key : nodeKey);

    /// <summary>
    /// Validates the timeout and uses it as the default <c>QuorumHoldTime</c>: how long a stopping silo stays in the group to preserve the
    /// quorum. When all silos stop together, the slowest silo still needs a quorum to save its grains and to mark itself as dead.
    /// </summary>
    public static ReplicationOptions WithQuorumHold(this ReplicationOptions options, TimeSpan timeout, string optionsName) => timeout.TotalDays is > 0 and <= 1
        ? options with { QuorumHoldTime = options.QuorumHoldTime ?? timeout }
        : throw new MosaikConfigurationException($"{optionsName}.Timeout", "must be greater than zero and at most one day");
}
