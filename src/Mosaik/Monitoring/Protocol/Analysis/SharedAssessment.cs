using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Analysis;

/// <summary>The result that an evaluator offers with a status request (docs/protocol/figures.md#shared-assessments).</summary>
/// <param name="IsFromVoter">Whether the evaluator is in the voter set of any group.</param>
/// <param name="Assessment">The problems and notices. Only their codes, levels and texts are sent.</param>
internal sealed record SharedAssessment(bool IsFromVoter, HealthAssessment Assessment)
{
    /// <summary>The message with which a node asks for the findings, before it sends its report. No report is that short.</summary>
    public static ReadOnlyMemory<byte> FindingsRequest { get; } = new byte[] { 0xd1 };

    public AssessmentOffer Flags => AssessmentOffer.Present
        | (IsFromVoter ? AssessmentOffer.FromVoter : AssessmentOffer.None)
        | (Assessment.Problems.Count + Assessment.Notices.Count > 0 ? AssessmentOffer.HasFindings : AssessmentOffer.None);

    /// <summary>Separates the problems from the notices, and sorts them by severity.</summary>
    public static HealthAssessment CreateAssessment(IEnumerable<Problem> findings)
    {
        var sorted = findings.OrderByDescending(static finding => finding.Level).ToList();
        return new HealthAssessment(sorted.FindAll(static finding => finding.Level > Level.Healthy))
        {
            Notices = sorted.FindAll(static finding => finding.Level == Level.Healthy),
        };
    }

    /// <summary>Returns null if the bytes are malformed.</summary>
    public static HealthAssessment? DecodeFindings(ReadOnlySpan<byte> bytes)
    {
        var reader = new PostcardReader(bytes);
        var findings = reader.ReadList(FindingSources.MaxFindings, DetailsCodec.ReadFinding);
        return reader.IsValid() ? CreateAssessment(findings.Select(ToProblem)) : null;

        static Problem ToProblem(Finding finding)
        {
            var level = finding.Level switch { FindingLevel.Notice => Level.Healthy, FindingLevel.Degraded => Level.Degraded, _ => Level.Unhealthy };
            return new Problem(level, finding.Summary, finding.Cause, finding.Impact, finding.Fix) { Code = finding.Code };
        }
    }

    /// <summary>Encodes the most severe findings.</summary>
    public byte[] EncodeFindings()
    {
        var writer = new PostcardWriter([]);
        foreach (var problem in DetailFields.BeginList<Problem>(ref writer, [.. Assessment.Problems, .. Assessment.Notices], FindingSources.MaxFindings))
        {
            var level = problem.Level switch { Level.Healthy => FindingLevel.Notice, Level.Degraded => FindingLevel.Degraded, _ => FindingLevel.Unhealthy };
            DetailsCodec.Write(ref writer, new Finding(problem.Code, level, problem.Summary, problem.Cause, problem.Impact, problem.Fix));
        }

        return writer.ToArrayAndDispose();
    }
}
