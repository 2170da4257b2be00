using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Logging;
using Mosaik.Collections;
using Mosaik.Groups;

namespace Mosaik.Hosting.Tests.Web;

/// <summary>A request whose command has run without a reply gets a final answer.</summary>
public sealed class LostReplyTests
{
    [Theory, InlineData(false), InlineData(true)]
    public async Task A_lost_reply_is_a_conflict_that_invites_no_retry(bool isCollection)
    {
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        await using var app = builder.Build();
        app.UseMosaikExceptionHandler();
        var error = new GroupOfflineException<int>("bank", [1], OfflineOutcome.Unknown, OfflineReason.ReplyLost, null);
        app.MapPut("/payment", void () => throw (isCollection ? new CollectionOfflineException<int>("bank", 1, error) : error));
        await app.StartAsync();

        using var client = new HttpClient();
        using var response = await client.PutAsync(new Uri($"{app.Urls.Single()}/payment"), content: null);

        Assert.Equal((HttpStatusCode.Conflict, null), (response.StatusCode, response.Headers.RetryAfter));
        Assert.Contains("The command has run", await response.Content.ReadAsStringAsync(), StringComparison.Ordinal);
    }
}
