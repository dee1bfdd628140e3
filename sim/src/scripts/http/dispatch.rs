//! Maps each core request of a script to the equivalent HTTP requests.

use std::any::Any;

use symbolon_core::admin::*;
use symbolon_core::login::*;
use symbolon_core::oauth::{DecideDeviceRequest, GrantConsent, RevokeConsent};
use symbolon_core::request::{Actor, AnyResponse};

use super::*;

impl HttpNode {
    /// Sends the HTTP requests for a core request. Returns `None` if it has no HTTP form in the simulation.
    pub(super) async fn send_as_http(&self, question: &dyn Any) -> Result<Option<AnyResponse>> {
        self.send_to_peer().await;
        let beside = self.script_state.concurrent_requests.take();
        let beside = async {
            for request in beside {
                request.await;
            }
        };
        let (answer, ()) = tokio::join!(Box::pin(self.dispatch(question)), beside);
        self.record_failure(answer)
    }

    async fn dispatch(&self, question: &dyn Any) -> Result<Option<AnyResponse>> {
        /// The response contains the answer.
        macro_rules! answered {
            ($($kind:ident $method:ident,)*) => {$(
                if let Some(question) = question.downcast_ref::<$kind>() {
                    let answer: <$kind as Question>::Answer = Box::pin(self.$method(question)).await?;
                    return Ok(Some(Box::new(answer)));
                }
            )*};
        }
        /// The response shows only whether the request was accepted.
        macro_rules! accepted {
            ($($kind:ident $method:ident,)*) => {$(
                if let Some(question) = question.downcast_ref::<$kind>() {
                    return Ok(Some(Box::new(self.compare_with_core(question, Box::pin(self.$method(question))).await?)));
                }
            )*};
        }
        // A user who creates a link needs a session, which the core request does not identify.
        if question.downcast_ref::<MakeLink>().is_some_and(|link| link.maker != Actor::Operator) {
            return Ok(None);
        }
        let administrator = Actor::User(symbolon_core::testkit::USER.into());
        if question.downcast_ref::<CreateInvitation>().is_some_and(|new| new.creator != administrator) {
            return Ok(None);
        }
        answered! {
            LogIn log_in, VerifySecondFactor submit_second_factor, TrustBrowser trusted_cookie,
            LogInWithPasskey log_in_with_passkey, ContinueSession continued_session, AddToSessionList await_listing,
            SetUpAuthenticator set_up_authenticator, ConfirmAuthenticator confirm_authenticator,
            NewRecoveryCodes renew_recovery_codes, BeginPasskeyRegistration begin_passkey, ReadLink read_link, MakeLink make_link,
            AddUser add_user, CreateClientWithOptions create_client, RotateSecret rotate_secret, RevokeConsent revoke_consent,
            GrantConsent grant_consent, ManageRegistration manage_registration,
            CreateApiToken create_api_token,
            CreateAppPassword create_app_password,
            CreateInvitation create_invitation,
        }
        accepted! {
            ChangePassword change_password, DisableSecondFactor disable_second_factor, AddPasskey add_passkey,
            RemovePasskey remove_passkey, SetPasswordByLink use_link, DecideDeviceRequest answer_device,
            UseInvitation use_invitation, RevokeInvitation revoke_invitation,
            EndListedSession end_listed_session, EndSessions end_sessions, RevokeEverything revoke_everything,
            RenameUser rename_user, RenameGroup rename_group,
            EditUser edit_user, DeleteUser delete_user, SetDisabled set_disabled, ResetFactors reset_factors,
            SetMembership set_membership, EditGroup edit_group, DeleteGroup delete_group, EditClient edit_client,
            DeleteClient delete_client, SetDenial set_denial, PutItem put_crud_item, RemoveItem remove_crud_item,
            RevokeApiToken revoke_api_token, TransferApiToken transfer_api_token,
            RevokeAppPasswords revoke_app_passwords,
            EndSession end_session, SetWrappingKey set_wrapping_key,
        }
        Ok(None)
    }

    /// Sends a request, and requires that the node accepts it over HTTP exactly if a probe of its core does. Returns
    /// the probe's answer.
    pub(super) async fn compare_with_core<T, E, Q>(
        &self,
        question: &Q,
        send: impl Future<Output = Result<bool>>,
    ) -> Result<Q::Answer>
    where
        Q: Question<Answer = Result<T, E>>,
    {
        let predicted = self.probe().predict(question);
        match (send.await?, predicted.is_ok()) {
            (false, true) => bail!("a valid request is rejected over HTTP ({})", Q::NAME),
            (true, false) => bail!("an invalid request is accepted over HTTP ({})", Q::NAME),
            _ => Ok(predicted),
        }
    }

    /// Like [`HttpNode::compare_with_core`], for a request whose HTTP response contains the result if it is accepted.
    pub(super) async fn compare_and_extract<T, E, Q>(
        &self,
        question: &Q,
        send: impl Future<Output = Result<Option<T>>>,
    ) -> Result<Q::Answer>
    where
        Q: Question<Answer = Result<T, E>>,
    {
        let mut received = None;
        let send = async {
            received = send.await?;
            Ok(received.is_some())
        };
        let predicted = self.compare_with_core(question, send).await?;
        Ok(received.map_or(predicted, Ok))
    }
}
