using Mosaik.Backups.Protocol;

namespace Mosaik.Tests.Backups;

/// <summary>The two sides of the exchange with which a restore finds an idle cluster. The world <c>restore-guards</c> runs them together.</summary>
public sealed class ChallengeTests
{
    private const string Challenge = "challenges/000000000000002a/challenge", Answer = "challenges/000000000000002a/by-blue", Flag = "challenges/flag";

    private readonly ChallengeWatchCore _watch = new();
    private TimeSpan _now;

    private WriterActivity Activity => _watch.GetActivity(static process => process == "peer");

    [Fact]
    public void A_running_cluster_answers_and_removes_an_abandoned_challenge_in_three_rounds()
    {
        Assert.Equal(Challenge, ChallengeRules.GetChallengeName(ChallengeRules.GetDirectory(42)));
        Assert.Equal(["blue"], new[] { Challenge, Answer, Flag }.Select(ChallengeRules.ParseResponder).OfType<string>());
        Assert.True(ChallengeRules.Respond([Challenge, Flag], "blue") is ([Answer], []));
        Assert.True(ChallengeRules.Respond([Answer, Challenge, Flag], "other") is ([not Answer], []));
        Assert.True(ChallengeRules.Respond([Answer, Challenge, Flag], "blue") is ([], [Challenge]));
        Assert.True(ChallengeRules.Respond([Answer, Flag], "blue") is ([], [Answer]));
        Assert.True(ChallengeRules.Respond([Flag], "blue") is ([], [Flag]));
    }

    [Fact]
    public void Silence_covers_two_polls_and_lasts_longer_after_an_answer()
    {
        _watch.OnPosted(_now);
        Assert.Equal(16, CountSecondsOf(WriterActivity.Unknown));
        Observe(seconds: 1, "peer");
        Assert.Equal(WriterActivity.Silent, Activity);
        Observe(seconds: 1, "blue");
        Assert.Equal(30, CountSecondsOf(WriterActivity.Live));
        Assert.Equal(WriterActivity.Silent, Activity);
    }

    [Theory, InlineData(false), InlineData(true)]
    public void A_failed_or_stalled_request_restarts_the_wait(bool stalls)
    {
        _watch.OnPosted(_now);
        for (var i = 0; i < 14; i++)
            Observe(seconds: 1);
        if (!stalls)
            _watch.OnFailure();
        Observe(seconds: stalls ? 15 : 1);
        Assert.Equal(16, CountSecondsOf(WriterActivity.Unknown));
    }

    [Fact]
    public void Time_without_a_challenge_is_no_silence()
    {
        _watch.OnPosted(_now);
        for (var i = 0; i < 60; i++)
            _watch.Observe([], isPosted: false, _now += TimeSpan.FromSeconds(1));
        _watch.OnPosted(_now);
        Assert.Equal(16, CountSecondsOf(WriterActivity.Unknown));
    }

    private void Observe(int seconds, params string[] responders) => _watch.Observe(responders, isPosted: true, _now += TimeSpan.FromSeconds(seconds));

    private int CountSecondsOf(WriterActivity activity)
    {
        var seconds = 0;
        for (; Activity == activity && seconds < 100; seconds++)
            Observe(seconds: 1);
        return seconds;
    }
}
