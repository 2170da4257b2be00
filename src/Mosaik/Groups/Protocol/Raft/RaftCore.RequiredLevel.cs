using Mosaik.Groups.Protocol.Raft.Leading;

namespace Mosaik.Groups.Protocol.Raft;

// A new group comes online one commit before its leader has activated the baseline level. If all of this member's commands need that level,
// they wait for the activation instead of failing. The wait happens once, and ends early if a member is known to need an upgrade.
internal sealed partial class RaftCore
{
    private static readonly TimeSpan RequiredLevelTimeout = TimeSpan.FromSeconds(10);

    private TimeSpan? _requiredLevelDeadline;
    private bool _hasAwaitedRequiredLevel;

    private bool AwaitsRequiredLevel => _settings.RequiredLevel > 1 && !_hasAwaitedRequiredLevel && IsOnline && _log.ActiveLevel < _settings.RequiredLevel;

    private TimeSpan RequiredLevelDeadline => AwaitsRequiredLevel ? _requiredLevelDeadline ?? TimeSpan.MaxValue : TimeSpan.MaxValue;

    private void UpdateRequiredLevelWait(TimeSpan now)
    {
        if (!AwaitsRequiredLevel)
            return;
        _requiredLevelDeadline ??= now + RequiredLevelTimeout;
        _hasAwaitedRequiredLevel = now >= _requiredLevelDeadline
            || FeatureLevelBlocker.Find(_settings.RequiredLevel, _settings, _bonds, _log.Configs, VoterRecords) is { NeedsUpgrade: true };
    }
}
