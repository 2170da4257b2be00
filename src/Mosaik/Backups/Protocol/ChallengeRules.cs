using System.Globalization;
using Mosaik.Primitives;

namespace Mosaik.Backups.Protocol;

/// <summary>
/// The objects with which a restore asks whether a running cluster uses a backup, and that cluster's part of the exchange
/// (docs/protocol/continuous-backup.md#challenges). <see cref="ChallengeWatchCore"/> is the part of the restore.
/// </summary>
/// <remarks>
/// All objects are empty. A running cluster reads the flag instead of listing the challenges, because a listing costs ten times as much.
/// <code>
/// challenges/flag              a challenge may exist
/// challenges/ID/challenge      the challenge of one restoring process
/// challenges/ID/by-PROCESS     the answer of a running process
/// </code>
/// </remarks>
internal static class ChallengeRules
{
    public const string Prefix = "challenges/", Flag = Prefix + "flag";

    /// <summary>The most objects that one listing returns. A running cluster deletes a larger backlog in several rounds.</summary>
    public const int MaxListedObjects = 1000;

    private const string ChallengeSuffix = "challenge", AnswerPrefix = "by-";

    /// <summary>The pause between two reads of the flag. It leaves a third of an idle cluster's request budget for the groups' own checks.</summary>
    public static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(7.5);

    /// <summary>When a running cluster repeats a request. Even after two lost responses, it then answers before a restore ends its wait.</summary>
    public static readonly TimeSpan FirstTimeout = TimeSpan.FromSeconds(2);

    public static string GetDirectory(ulong id) => string.Create(CultureInfo.InvariantCulture, $"{Prefix}{id:x16}/");

    public static string GetChallengeName(string directory) => directory + ChallengeSuffix;

    /// <summary>Names a process. The start time is needed because two sites with the same settings can have the same node ids.</summary>
    public static string GetProcessName(PeerId node, long startedAt) =>
        string.Create(CultureInfo.InvariantCulture, $"{Convert.ToHexStringLower(node.AsSpan()[..8])}-{startedAt:x}");

    /// <summary>Returns the process that has written an answer, or null for any other object.</summary>
    public static string? ParseResponder(string name) =>
        name.Split('/') is [_, _, var last] && last.StartsWith(AnswerPrefix, StringComparison.Ordinal) ? last[AnswerPrefix.Length..] : null;

    /// <summary>Returns what a running process writes and deletes after it has listed <see cref="Prefix"/>.</summary>
    /// <remarks>
    /// A restore deletes each answer that it has seen, so an answer that remains until the next poll marks an abandoned challenge. That
    /// challenge, its answers and the flag are deleted in three separate rounds, in which a slow restore can still see the answer.
    /// </remarks>
    public static (List<string> Answers, List<string> Obsolete) Respond(IEnumerable<string> names, string process)
    {
        List<string> answers = [], obsolete = [];
        foreach (var objects in names.Where(static name => name is not Flag).GroupBy(static name => name[..(name.LastIndexOf('/') + 1)], StringComparer.Ordinal))
        {
            var (challenge, answer) = (GetChallengeName(objects.Key), objects.Key + AnswerPrefix + process);
            if (!objects.Contains(challenge, StringComparer.Ordinal))
                obsolete.AddRange(objects);
            else if (objects.Contains(answer, StringComparer.Ordinal))
                obsolete.Add(challenge);
            else
                answers.Add(answer);
        }

        return (answers, answers.Count + obsolete.Count == 0 ? [Flag] : obsolete);
    }
}
